/** Holds each claim of "Why Dlock" in the README to the tables of bench/RESULTS.md. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

const read = (file: string) => readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8');
const [, why = ''] = /^## Why Dlock$(.*?)^## /ms.exec(read('README.md')) ?? [];
const results = read('bench/RESULTS.md');

/** The first table after a heading. The function returns the cells whose row and column begin with these words. */
function table(heading: string, except?: RegExp): (row: string, column: string) => string[] {
  const [text = ''] = /(^\|.*\n)+/m.exec(results.split(`# ${heading}\n`)[1] ?? '') ?? [];
  const [columns = [], ...rows] = text.split('\n').map((line) => line.split(/ *\| */).slice(1));
  return (row, column) => {
    const cells = rows
      .filter(
        ([name]) => name?.startsWith(row) && name !== 'dlock-js, memory' && !except?.test(name),
      )
      .flatMap((each) => each.filter((_, index) => columns[index]?.startsWith(column)));
    assert.ok(cells.length > 0, `"${heading}" has no cell for ${row} and ${column}`);
    return cells;
  };
}

const numberIn = (cell = '') => Number.parseFloat(cell.replaceAll(',', ''));

function assertAll(cells: string[], expected: RegExp): void {
  for (const cell of cells) assert.match(cell, expected);
}

const peers = ['redlock ', 'redis-semaphore '];

const claims: Record<string, () => void> = {
  'It tells you in time when a lock is lost.'() {
    const cells = table('The server frozen (SIGSTOP), ttl 1,000 ms');
    assertAll(cells('dlock-js', 'latest'), /^-\d/);
    assertAll(cells('dlock-js', 'otherwise'), /^$/);
    for (const peer of peers) {
      assertAll(cells(peer, 'earliest'), /^$/);
      // The ttl, and five more seconds.
      assert.ok(numberIn(cells(peer, 'otherwise')[0]?.replace('not within ', '')) >= 6, peer);
    }
  },

  'Waiting processes take turns.'() {
    const turns = (row: string, except?: RegExp) =>
      table('16 processes', except)(row, 'sections by one').map((cell) =>
        cell.split(' to ').map(Number),
      );
    for (const [least = NaN] of turns('dlock-js')) assert.ok(least > 0, 'a process got no turn');
    // docs/scale.md says that files can be less even.
    for (const [least = NaN, most = NaN] of turns('dlock-js', /^dlock-js, files/)) {
      assert.ok(most - least <= 2, `${least} to ${most}`);
    }
    const [[least = NaN, most = NaN] = []] = turns('redis-semaphore ');
    assert.ok(most >= 3 * least, `${least} to ${most}`);
    assert.equal(turns('redlock ')[0]?.[0], 0);
    const requests = (row: string) => numberIn(table('16 processes')(row, 'requests')[0]);
    assert.equal(Math.round(requests('dlock-js, ioredis')), 3);
    assert.equal(Math.round(requests('redis-semaphore ') / 10), 3);
  },

  'A lost reply does not block the lock.'() {
    const cells = table('ttl 10 s');
    assertAll(cells('dlock-js', 'the caller gets'), /^the lease$/);
    for (const cell of cells('dlock-js', 'orphan')) assert.ok(numberIn(cell) < 1_000, cell);
    for (const peer of peers) assert.ok(numberIn(cells(peer, 'orphan')[0]) > 9_500, peer);
  },

  'A scheduled job survives failures and deployments.'() {
    const cells = table('A scheduled job');
    assertAll(cells('the runner is killed', 'node-cron'), /not completed/);
    for (const situation of ['the runner is killed', 'a rolling deployment']) {
      assertAll([...cells(situation, 'dlock-js'), ...cells(situation, 'bullmq')], /^right/);
    }
    assertAll(cells('the store', 'dlock-js'), /^right/);
  },
};

test('each claim of the README has a test', () => {
  const listed = [...why.matchAll(/^- \*\*(.*?)\*\*/gm)].map(([, claim]) => claim);
  assert.deepEqual(listed, Object.keys(claims));
});

for (const [claim, check] of Object.entries(claims)) test(claim, check);

test('the README says how much longer a free lock takes than with the peers', () => {
  const time = (row: string) => numberIn(table('One after another')(row, 'µs')[0]);
  const ratioTo = (peer: string) => time('dlock-js, ioredis') / time(peer);
  const claimed = /([\d.]+(?: to [\d.]+)?) times as long as with redlock or\sredis-semaphore/;
  const ratios = new Set(peers.map((peer) => ratioTo(peer).toFixed(1)).sort());
  assert.equal(claimed.exec(why)?.[1], [...ratios].join(' to '));
});
