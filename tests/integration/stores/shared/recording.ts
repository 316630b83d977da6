/** Tests for all databases in which `once` can record a run in the transaction of its results. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  DlockError,
  LeaseLostError,
  type LockStore,
  once,
  type Query,
  type Run,
  StoreError,
} from 'dlock-js';
import { eventually } from '../../../../src/testing/fixture.js';
import type { Results } from '../../../support/results.js';
import { killAtEveryStep, steps } from './exactly-once.js';

/** A database with the locks and the results. */
export interface RecordingDatabase {
  readonly url: string;
  readonly results: Results;
  /** The rows of an answer. */
  ask(statement: string, values?: unknown[]): Promise<readonly Record<string, unknown>[]>;
  /** A statement after which no lock is held. */
  readonly losing: string;
}

const done = { ran: false, reason: 'done' };
const period = '2026-11-24T05';

export function testRecording({ url, results, ask, losing }: RecordingDatabase): void {
  const { store, transaction } = results;

  async function written(job: string): Promise<number> {
    return (await ask(`SELECT period FROM results WHERE job = '${job}'`)).length;
  }

  /** A body that writes one result. */
  const importing = (job: string) => (_lease: unknown, run: Run) =>
    transaction(async ({ query, write }) => {
      await run.recordIn(query);
      await write(job, 1);
    });

  test('a run that records itself is finished when its transaction is committed', async () => {
    const job = 'plain';
    assert.deepEqual(await once(store, job, period, importing(job)), {
      ran: true,
      value: undefined,
    });
    assert.deepEqual(await once(store, job, period, importing(job)), done);
    assert.equal(await written(job), 1);
    assert.ok((await once(store, job, '2026-11-25', importing(job))).ran);
  });

  test('a transaction that is rolled back leaves the period free for another run', async () => {
    const job = 'rolled back';
    const failure = new Error('the import failed');
    const failing = once(store, job, period, (_lease, run) =>
      transaction(async ({ query, write }) => {
        await run.recordIn(query);
        await write(job, 1);
        throw failure;
      }),
    );
    await assert.rejects(failing, (error) => error === failure);
    const again = await once(store, job, period, async (lease, run) => {
      await assert.rejects(
        transaction(async ({ query }) => {
          await run.recordIn(query);
          throw failure;
        }),
      );
      await importing(job)(lease, run);
      return 'the second time';
    });
    assert.deepEqual(again, { ran: true, value: 'the second time' });
    assert.equal(await written(job), 1);
    assert.deepEqual(await once(store, job, period, importing(job)), done);
  });

  test('a body that succeeds without a commit is an error, and leaves the period free', async () => {
    const job = 'not committed';
    const silent = once(store, job, period, async (_lease, run) => {
      await transaction(async ({ query }) => {
        await run.recordIn(query);
        throw new Error('swallowed');
      }).catch(() => {});
    });
    await assert.rejects(silent, (error: Error) => {
      assert.ok(error instanceof StoreError);
      assert.match(error.message, /"not committed", period .*has not been committed/);
      return true;
    });
    const failure = new Error('The query has failed:\nno connection');
    const deaf = once(store, job, period, async (_lease, run) => {
      await run.recordIn(() => Promise.reject(failure)).catch(() => {});
    });
    await assert.rejects(deaf, (error) => error === failure);
    assert.ok((await once(store, job, period, importing(job))).ran);
  });

  const mistakes: Record<string, Query> = {
    'the pool': (text, values) => ask(text, values),
    'a transaction of its own for each statement': async (...statement) => {
      let answer: unknown;
      await transaction(async ({ query }) => {
        answer = await query(...statement);
      });
      return answer;
    },
  };
  for (const [job, query] of Object.entries(mistakes)) {
    test(`a record through ${job} is refused, and leaves the period free`, async () => {
      const outside = once(store, job, period, (_lease, run) => run.recordIn(query));
      await assert.rejects(outside, { name: 'TypeError', message: /instead of the pool/ });
      assert.ok((await once(store, job, period, importing(job))).ran);
    });
  }

  test('a body that fails after its commit has still finished the period', async () => {
    const job = 'fails late';
    const failure = new Error('after the commit');
    const failing = once(store, job, period, async (lease, run) => {
      await importing(job)(lease, run);
      throw failure;
    });
    await assert.rejects(failing, (error) => error === failure);
    assert.deepEqual(await once(store, job, period, importing(job)), done);
  });

  test('a process whose lease has expired cannot record the run', async () => {
    const job = 'too late';
    const late = once(
      store,
      job,
      period,
      async (lease, run) => {
        while (lease.held) await delay(10);
        await importing(job)(lease, run);
      },
      { ttl: 3_000, renew: false },
    );
    await assert.rejects(late, LeaseLostError);
    assert.equal(await written(job), 0);
  });

  test('a token that has expired by the clock of the server cannot record the run', async () => {
    await store.acquire('expired', 'holder', 1);
    await delay(20);
    await transaction(async ({ query }) => {
      assert.equal(await store.record?.(query, 'expired', 'holder', 'done', 60_000), false);
    });
  });

  test('the first statement on the table locks the row, so that no other process comes between', async () => {
    await store.acquire('row lock', 'holder', 60_000);
    await transaction(async ({ query }) => {
      const checked: Query = async (...statement) => {
        const answer = await query(...statement);
        if (statement[0].includes('dlock_locks'))
          await assert.rejects(ask('SELECT fence FROM dlock_locks FOR UPDATE NOWAIT'), /lock/i);
        return answer;
      };
      assert.equal(await store.record?.(checked, 'row lock', 'holder', 'done', 60_000), true);
    });
  });

  test('a process that has lost its lease without knowing it cannot record the run', async () => {
    const job = 'overtaken';
    const overtaken = once(store, job, period, (_lease, run) =>
      transaction(async ({ query, write }) => {
        await write(job, 1);
        await ask(losing);
        await run.recordIn(query);
      }),
    );
    await assert.rejects(overtaken, (error: Error) => {
      assert.ok(error instanceof LeaseLostError);
      assert.match(
        error.message,
        /"overtaken", period .* is lost: the store says that it is not ours/,
      );
      return true;
    });
    assert.equal(await written(job), 0);
  });

  test('a transaction may last longer than the ttl, and counts even if the lease is lost', async () => {
    const job = 'long';
    const options = { ttl: 4_000, renew: false };
    const outcome = await once(
      store,
      job,
      period,
      (lease, run) =>
        transaction(async ({ query, write }) => {
          await run.recordIn(query);
          while (lease.held) await delay(10);
          await delay(300);
          const second = once(store, job, period, () => assert.fail('it ran twice'), options);
          await second.catch((error) => assert.ok(error instanceof DlockError, error));
          await write(job, 1);
        }),
      options,
    );
    assert.ok(outcome.ran);
    assert.equal(await written(job), 1);
    assert.deepEqual(await once(store, job, period, importing(job)), done);
  });

  test('a transaction may last longer than the period is remembered', async () => {
    const job = 'remembered briefly';
    const options = { retain: 200 };
    const outcome = await once(
      store,
      job,
      period,
      async (_lease, run) =>
        transaction(async ({ query, write }) => {
          await run.recordIn(query);
          await write(job, 1);
          await delay(300);
        }),
      options,
    );
    assert.ok(outcome.ran);
    await eventually('the period is forgotten', async () => {
      return (await once(store, job, period, () => {}, options)).ran;
    });
  });

  test('a query that is not a function is rejected', async () => {
    const wrong = once(store, 'wrong', period, (_lease, run) => run.recordIn('SELECT 1' as never));
    await assert.rejects(wrong, { name: 'TypeError', message: /^The query of lock "wrong"/ });
  });

  describe('processes that are killed at every step', { concurrency: true }, () => {
    const jobs = process.env.DLOCK_ALL_CASES ? 7 : 1;
    for (let job = 1; job <= jobs; job++) {
      test(`job ${job}: the results of each period are written exactly once`, async () => {
        const lastPeriod = await killAtEveryStep(
          url,
          `job ${job}`,
          job,
          process.env.DLOCK_ALL_CASES ? 15 : steps.length,
        );
        assert.ok(lastPeriod >= 3, `${lastPeriod} periods`);
        const rows = await ask(
          `SELECT period, COUNT(*) AS parts, COUNT(DISTINCT process) AS runs FROM results
         WHERE job = 'job ${job}' GROUP BY period ORDER BY period`,
        );
        const counts = rows.map(({ period, parts, runs }) => ({
          period,
          parts: Number(parts),
          runs: Number(runs),
        }));
        const expected = Array.from({ length: lastPeriod }, (_, index) => ({
          period: index + 1,
          parts: 2,
          runs: 1,
        }));
        // One more period may have run without a report when all processes were told to stop.
        assert.deepEqual(counts.slice(0, lastPeriod), expected);
      });
    }
  });

  test('a body that does not take `run` is recorded as on any other store', async () => {
    assert.ok((await once(store, 'by itself', period, () => 1)).ran);
    assert.deepEqual(await once(store, 'by itself', period, () => 1), done);
  });
}

/** Runs `work` in a transaction of each client, by its name. */
export type Transactions = Record<string, (work: (query: Query) => Promise<void>) => Promise<void>>;

export function testTransactions(store: LockStore, transactions: Transactions, where = ''): void {
  describe(`a run can record itself${where} in a transaction of`, () => {
    for (const [name, within] of Object.entries(transactions)) {
      test(name, async () => {
        const body = (_lease: unknown, run: Run) => within((query) => run.recordIn(query));
        assert.ok((await once(store, name + where, period, body)).ran);
        assert.deepEqual(await once(store, name + where, period, body), done);
      });
    }
  });
}
