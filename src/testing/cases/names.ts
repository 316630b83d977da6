/** Cases about unusual names, and about the shortest and the longest ttl. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { tryAcquire } from 'dlock-js';
import { altered, assertTaken, type Case, eventually, slack } from '../fixture.js';

const longPrefix = 'n'.repeat(999);

/** Names that break stores which build commands, paths, patterns or objects from them without escaping. */
const oddNames = [
  ' ',
  'two words',
  'x\0',
  'x\0y',
  'tab\tnewline\n',
  'x\r\nset y 0 0 1\r\nz\r\n',
  '"quoted"',
  "it's",
  'back\\slash',
  '{brace}',
  '{',
  '}',
  '}{',
  '{}',
  '{}{a}',
  'a}b{c',
  '*',
  '[a-z]?',
  '%s%n',
  '$(id)',
  '../up',
  '..',
  '.',
  '/',
  'a/b',
  'a:b',
  'import',
  'Import',
  'IMPORT',
  'é',
  'e\u0301',
  '🔒',
  '__proto__',
  'constructor',
  '0',
  'f'.repeat(64),
  `${longPrefix}a`,
  `${longPrefix}b`,
  `${longPrefix}é`,
];

export const names: Case[] = [
  {
    title: 'any string works as a name, and different strings name different locks',
    essential: true,
    async run({ store, other, lock }) {
      const random = Array.from({ length: 50 }, () => randomBytes(12).toString('latin1'));
      const all = [...oddNames, ...random]
        .flatMap((name) => [name, lock + name])
        .filter((name) => !name.startsWith('\0'));
      const withLongTimeout = altered(store, { timeout: 60_000 });
      const leases = await Promise.all(
        all.map((name) => tryAcquire(withLongTimeout, name, { ttl: 60_000 })),
      );
      for (const [index, lease] of leases.entries()) {
        assert.ok(
          lease,
          `${JSON.stringify(all[index])} must be granted, since it differs from all other names`,
        );
        await assertTaken(other, lease.name);
      }
      for (const lease of leases)
        assert.equal(
          await lease?.release(),
          true,
          `release must return true for ${JSON.stringify(lease?.name)}`,
        );
    },
  },
  {
    title: 'names that begin with NUL work, and each names a different lock',
    essential: true,
    async run({ store, other, lock }) {
      const own = ['\0', '\0\0', '\0{a}', '\0\r\n', `\0${lock}`, `\0\0${lock}`];
      const all = [lock, ...own, `\0\0${JSON.stringify([lock, 'period'])}`];
      for (const [index, name] of all.entries()) {
        const token = `${index}`.repeat(32);
        assert.equal(
          (await store.acquire(name, token, 60_000)).granted,
          true,
          `acquire must grant ${JSON.stringify(name)}`,
        );
      }
      for (const [index, name] of all.entries()) {
        const token = `${index}`.repeat(32);
        assert.equal(
          await other.extend(name, token, 60_000),
          true,
          `extend must find ${JSON.stringify(name)}`,
        );
        assert.equal(
          await other.release(name, token),
          true,
          `release must find ${JSON.stringify(name)}`,
        );
      }
    },
  },
  {
    title: 'a lock with a ttl of 1 ms is granted, and expires',
    essential: true,
    async run({ store, lock, step }) {
      assert.equal((await store.acquire(lock, 'a'.repeat(32), 1)).granted, true);
      const free = async () => (await store.acquire(lock, 'b'.repeat(32), 60_000)).granted;
      await eventually('a ttl of 1 ms expires', free, 3 * step + slack);
      await store.release(lock, 'b'.repeat(32));
    },
  },
  {
    title: 'a lock can be acquired and extended for maxTtl, or for ten years without maxTtl',
    essential: true,
    async run({ store, other, lock }) {
      const ttl = store.maxTtl ?? 10 * 365 * 24 * 3_600_000;
      const lease = await tryAcquire(store, lock, { ttl });
      assert.ok(lease);
      await assertTaken(other, lock);
      await lease.extend();
      assert.equal(await lease.release(), true);
    },
  },
];
