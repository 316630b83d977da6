/** Compares the claims under "Why Dlock" in the README with the tables that a measure has just produced. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { measures } from './measures/index.js';
import { nameOf, type Table } from './table.js';

interface Cell {
  readonly row: string;
  readonly column: string;
  readonly text: string;
}

/** Returns the cells whose row and column begin with these words. Throws if there are none. */
type Cells = (row: string, column: string) => Cell[];

interface Claim {
  /** Finds the claim in the README. */
  readonly text: RegExp;
  /** The last words of the title of the table that supports it. */
  readonly table: string;
  /** Throws if the table contradicts the claim. `figures` are the numbers in the groups of `text`. */
  check(cells: Cells, figures: number[]): void;
}

const peers = ['redlock ', 'redis-semaphore '];

/** By the name of their measure. */
const claims: { readonly [measure: string]: Claim } = {
  loss: {
    text: /It tells you in time when a lock is lost/,
    table: 'The server frozen (SIGSTOP), ttl 1,000 ms',
    check(cells) {
      assertAll(cells('dlock-js', 'latest'), /^-\d/);
      assertAll(cells('dlock-js', 'otherwise'), /^$/);
      for (const peer of peers) {
        assertAll(cells(peer, 'earliest'), /^$/);
        // The ttl, and five more seconds.
        assertAll(
          cells(peer, 'otherwise'),
          (cell) => numberIn(cell.replace('not within ', '')) >= 6,
        );
      }
    },
  },

  turns: {
    text: /Waiting processes take turns/,
    table: '16 processes',
    check(cells) {
      const turns = (isRight: (least: number, most: number) => boolean) => (cell: string) => {
        const [least = NaN, most = NaN] = cell.split(' to ').map(Number);
        return isRight(least, most);
      };
      assertAll(cells('dlock-js', 'sections by one'), /^[1-9]/);
      // The README's claim is about servers. Files can be less even.
      const servers = cells('dlock-js', 'sections by one').filter(
        ({ row }) => !row.endsWith('files'),
      );
      const even = turns((least, most) => most - least <= 2);
      assertAll(servers, even);
      const uneven = turns((least, most) => most >= 3 * least);
      assertAll(cells('redis-semaphore ', 'sections by one'), uneven);
      assertAll(cells('redlock ', 'sections by one'), /^0 to/);
      assertAll(cells('dlock-js, ioredis', 'requests'), about(3));
      assertAll(cells('redis-semaphore ', 'requests'), about(30));
    },
  },

  'lost-reply': {
    text: /A lost reply does not block the lock/,
    table: 'ttl 10 s',
    check(cells) {
      assertAll(cells('dlock-js', 'the caller gets'), /^the lease$/);
      assertAll(cells('dlock-js', 'orphan'), (cell) => numberIn(cell) < 1_000);
      for (const peer of peers) assertAll(cells(peer, 'orphan'), (cell) => numberIn(cell) > 9_500);
    },
  },

  'scheduled-job': {
    text: /A scheduled job survives failures and deployments/,
    table: 'situations',
    check(cells) {
      assertAll(cells('the runner is killed', 'node-cron'), /not completed/);
      for (const situation of ['the runner is killed', 'a rolling deployment']) {
        assertAll([...cells(situation, 'dlock-js'), ...cells(situation, 'bullmq')], /^right/);
      }
      assertAll(cells('the store', 'dlock-js'), /^right/);
    },
  },

  cycle: {
    text: /one free lock takes (?:[\d.]+ to )?([\d.]+) times as long/,
    table: 'One after another',
    check(cells, [most = NaN]) {
      const time = (row: string) => numberIn(cells(row, 'µs')[0]?.text);
      for (const peer of peers) {
        const ratio = (time('dlock-js, ioredis') / time(peer)).toFixed(1);
        assert.ok(Number(ratio) <= most, `it takes ${ratio} times as long as with ${peer.trim()}`);
      }
    },
  },
};

for (const name of Object.keys(claims)) assert.ok(measures[name], `There is no measure ${name}`);

/** Says how the tables of a measure contradict the README. Undefined if they do not. */
export function contradictionIn(measure: string, tables: readonly Table[]): string | undefined {
  const claim = claims[measure];
  if (!claim) return undefined;
  // This file runs as built, three levels below the root.
  const quote = claim.text.exec(
    readFileSync(new URL('../../../README.md', import.meta.url), 'utf8'),
  );
  if (!quote) return `The README no longer says ${claim.text}. Update bench/claims.ts.`;
  try {
    const table = tables.find(({ title }) => title.endsWith(claim.table));
    assert.ok(table, `there is no table "${claim.table}"`);
    claim.check(cellsOf(table), quote.slice(1).map(Number));
    return undefined;
  } catch (error) {
    return `The README says "${quote[0]}", but in the measure ${measure}, ${(error as Error).message}.`;
  }
}

function cellsOf({ columns, rows }: Table): Cells {
  const all = rows.flatMap((each) => {
    const row = 'title' in each ? each.title : nameOf(each.contestant);
    return columns.map((column, index) => ({ row, column, text: each.cells[index] ?? '' }));
  });
  // The claims are about locks between processes.
  const shared = all.filter(({ row }) => row !== 'dlock-js, memory');
  return (row, column) => {
    const cells = shared.filter(
      (cell) => cell.row.startsWith(row) && cell.column.startsWith(column),
    );
    assert.ok(cells.length > 0, `there is no cell for "${row}" and "${column}"`);
    return cells;
  };
}

function assertAll(cells: readonly Cell[], expected: RegExp | ((text: string) => boolean)): void {
  for (const { row, column, text } of cells) {
    const isRight = expected instanceof RegExp ? expected.test(text) : expected(text);
    assert.ok(isRight, `the row "${row}" has "${text}" under "${column}"`);
  }
}

function numberIn(text = ''): number {
  return Number.parseFloat(text.replaceAll(',', ''));
}

/** Accepts a number that differs by at most a fifth. */
function about(expected: number): (text: string) => boolean {
  return (text) => Math.abs(numberIn(text) - expected) <= expected / 5;
}
