/** Cases about unusual names, and about the shortest and the longest ttl. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { type LockStore, tryAcquire } from 'dlock-js';
import { tokenAfter } from '../../base/token.js';
import { altered, assertTaken, type Case, eventually, slack, thief } from '../fixture.js';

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

/** Asserts that the lock is taken. If the store tells for how long, that must be about `ttl` milliseconds. */
async function assertLasts(store: LockStore, lock: string, ttl: number): Promise<void> {
  const attempt = await store.acquire(lock, thief, 60_000);
  const left = attempt.granted ? 0 : (attempt.retryAfter ?? ttl);
  assert.ok(
    left > Math.max(0, 0.9 * ttl - 60_000),
    `a lock with a ttl of ${ttl} ms ends in ${left} ms: keep the whole ttl, or declare maxTtl`,
  );
}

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
      let token = thief;
      const free = async () => {
        const attempt = await store.acquire(lock, token, 60_000);
        token = tokenAfter(attempt, token);
        return attempt.granted;
      };
      await eventually('a ttl of 1 ms expires', free, 3 * step + slack);
      await store.release(lock, token);
    },
  },
  {
    title: 'a lock can be acquired and extended for maxTtl, or for ten years without maxTtl',
    essential: true,
    async run({ store, other, lock }) {
      const longest = store.maxTtl ?? 10 * 365 * 24 * 3_600_000;
      // In 32 bits, these two ttls would end at once. That shows even in a store without `retryAfter`.
      for (const ttl of [longest, ...[2 ** 31, 2 ** 32].filter((ms) => ms < longest)]) {
        const lease = await tryAcquire(store, lock, { ttl });
        assert.ok(lease);
        await assertLasts(other, lock, ttl);
        await lease.extend();
        await assertLasts(other, lock, ttl);
        if (store.releaseAfter) {
          assert.equal(await store.releaseAfter(lock, lease.token, ttl), true);
          await assertLasts(other, lock, ttl);
        }
        assert.equal(await lease.release(), true);
      }
    },
  },
];
