/** Random states and records of a FileStore, valid or damaged. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { isRecord, readLock, writeLock } from '../../../../src/stores/file/record.js';
import { parseState, stateName } from '../../../../src/stores/file/state.js';
import { type Holder, QueuedLock } from '../../../../src/stores/shared/cas/queued-lock.js';
import {
  anyText,
  anyToken,
  checkCases,
  optional,
  seededRuns,
} from '../../../support/properties.js';

const number = fc.maxSafeNat();
const plain = { noNullPrototype: true };

test('file: a state is read from its file name, and a name with one damaged field is no state', async () => {
  const token = fc.oneof(
    fc.constant(''),
    anyToken,
    fc.uuid().map((id) => `@1-${id}`),
  );
  const states = fc.record({ generation: number, fence: number, end: number, token }, plain);
  const property = fc.property(states, fc.nat(2), (state, index) => {
    const fields = [state.generation, state.fence, state.end, state.token].map(String);
    assert.equal(stateName(state), fields.join());
    assert.deepEqual(parseState(fields.join()), state);
    for (const damage of ['', '0*', '-*', ' *', '*.5', '*e3', '*,1', `${2 ** 53}`]) {
      const name = fields.with(index, damage.replace('*', `${fields[index]}`)).join();
      assert.equal(parseState(name), undefined, name);
    }
    assert.equal(parseState(fields.toSpliced(index, 1).join()), undefined);
  });
  await fc.assert(property, seededRuns(500));
});

const holder: fc.Arbitrary<Holder> = fc.record(
  { fence: number, isAlone: fc.boolean(), end: number, owner: anyText },
  { ...plain, requiredKeys: ['isAlone', 'end'] },
);
const place = fc.record(
  { end: number, limit: fc.constantFrom(1, 3, Infinity), mailbox: fc.string() },
  plain,
);
const cases = fc.record({
  holders: fc.array(fc.tuple(anyToken, holder), { maxLength: 2 }),
  queue: optional(fc.array(fc.tuple(anyToken, place), { maxLength: 4 })),
  // After a crash of the machine, a file may be short, or end with zeros.
  crash: optional(fc.record({ position: fc.nat(), filler: fc.constantFrom('', '\0') })),
});

test('file: holders and queue are read back in order, and an incomplete record keeps the lock held', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'dlock-records-'));
  t.after(() => rmSync(directory, { recursive: true }));
  return checkCases(
    cases,
    { read: 0.25, incomplete: 0.15 },
    async ({ holders, queue = [], crash }) => {
      const token = await writeLock(directory, 1, new QueuedLock(holders, queue));
      assert.ok(token !== undefined);
      const { fence = 0, end = 0 } = holders[0]?.[1] ?? {};
      const state = { generation: 1, fence, end, token };
      const read = async () => {
        const lock = await readLock(directory, state);
        return lock && [[...lock.holders], [...lock.queue]];
      };
      assert.deepEqual(await read(), [holders, queue]);
      if (!crash || !isRecord(token)) return 'read';

      const text = readFileSync(join(directory, token), 'utf8');
      const kept = text.slice(0, crash.position % text.length);
      writeFileSync(join(directory, token), kept.padEnd(text.length, crash.filler));
      assert.equal(await read(), undefined, 'without its file, the state is outdated');
      writeFileSync(join(directory, stateName(state)), '');
      assert.deepEqual(await read(), [[[token, { fence, isAlone: true, end }]], []]);
      return 'incomplete';
    },
    300,
  );
});
