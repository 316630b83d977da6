/** Compares `decide` with the table in the manual, for every combination of its inputs. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Attempts, noAttempts, withAttempt } from '../../../src/schedule/format.js';
import { decide, type Part, type Verdict } from '../../../src/schedule/verdict.js';

/** The terms of the manual. */
interface Facts {
  readonly count: number;
  readonly hasFailed: boolean;
  readonly hasLimit: boolean;
  readonly isExhausted: boolean;
  readonly isOver: boolean;
  readonly cameInTime: boolean;
  readonly cameLater: boolean;
  readonly isPending: boolean;
  readonly part: Part;
}

const rows: Record<string, (facts: Facts) => boolean> = {
  'The job has no `attempts`, and the last attempt failed on this server.': (run) =>
    run.hasFailed && !run.hasLimit && run.part === 'tried',
  'The last attempt failed, this server came later, and the job has no `attempts`.': (run) =>
    run.hasFailed && run.cameLater && !run.hasLimit,
  'The last attempt failed, this server came later, and no attempt is left.': (run) =>
    run.hasFailed && run.cameLater && run.isExhausted,
  'The last attempt failed, this server came later, and the time had run out more than a ttl before it came.':
    (run) => run.hasFailed && run.cameLater && run.isOver && !run.cameInTime,
  'No attempt is left.': (run) => run.isExhausted,
  'It never began and is not pending, this server came later, and the job existed at the due time.':
    (run) => run.count === 0 && !run.isPending && run.part === 'expecting',
  'It never began and is not pending, and this server came later.': (run) =>
    run.count === 0 && !run.isPending && run.cameLater,
  'No time is left.': (run) => run.isOver,
  'The last attempt failed.': (run) => run.hasFailed,
  'It never began, or the last attempt was stopped or interrupted.': (run) => !run.hasFailed,
};

const retryDelay = 5_000;
const verdicts: Record<string, (facts: Facts) => Verdict> = {
  'leaves it': () => ({ do: 'leave' }),
  'gives it up': () => ({ do: 'give up' }),
  'reports it as missed': () => ({ do: 'report' }),
  'begins after `retryDelay`, doubled for each earlier attempt': ({ count }) => ({
    do: 'begin',
    pause: Math.min(retryDelay * 2 ** (count - 1), 3_600_000),
  }),
  begins: () => ({ do: 'begin', pause: 0 }),
};

function tableOfManual(): { run: string; server: string }[] {
  const page = readFileSync(new URL('../../../INTERNALS.md', import.meta.url), 'utf8');
  const [, body = ''] = /\| the run \| the server \|\n.*\n((?:\|.*\n)+)/.exec(page) ?? [];
  return [...body.matchAll(/\| (.*) \| (.*) \|/g)].map(([, run = '', server = '']) => ({
    run,
    server,
  }));
}

/** These attempts, and all that can follow from them in `more` steps. */
function* histories(attempts: Attempts, more: number): Generator<Attempts> {
  yield attempts;
  if (more === 0) return;
  for (const ending of ['failed', 'stopped', 'unended'] as const)
    yield* histories(withAttempt(attempts, ending), more - 1);
}

function* combinations() {
  const many = { count: 18, unended: 0, last: 'stopped' } as const;
  for (const attempts of [...histories(noAttempts, 5), ...histories(many, 3)])
    for (const limit of [undefined, 1, 2, 3, 5, Infinity])
      for (const part of ['due', 'tried', 'late', 'expecting'] as const)
        for (const isOver of [false, true])
          for (const cameInTime of [false, true])
            for (const isPending of [false, true])
              yield { attempts, limit, part, isOver, cameInTime, isPending };
}

test('each verdict is that of the first matching row in the manual, and each row is needed', () => {
  const table = tableOfManual();
  assert.deepEqual(
    table.map(({ run }) => run),
    Object.keys(rows),
  );
  const unused = new Set(table);
  for (const { attempts, limit, part, isOver, cameInTime, isPending } of combinations()) {
    const facts: Facts = {
      count: attempts.count,
      hasFailed: attempts.last === 'failed',
      hasLimit: limit !== undefined,
      isExhausted:
        limit === undefined
          ? attempts.unended >= 3 || attempts.count >= 20
          : attempts.count >= limit,
      isOver,
      cameInTime,
      isPending,
      cameLater: ['late', 'expecting'].includes(part),
      part,
    };
    const row = table.find(({ run }) => rows[run]?.(facts)) ?? assert.fail('no row matches');
    unused.delete(row);
    const verdict = decide(
      { attempts, part, isOver, cameInTime, isPending },
      { attempts: limit, retryDelay },
    );
    assert.deepEqual(verdict, verdicts[row.server]?.(facts), JSON.stringify(facts));
  }
  assert.deepEqual([...unused], []);
});

test('the pause grows up to an hour, and a longer retryDelay is kept', () => {
  const pauseOf = (count: number, retryDelay: number) => {
    const attempts = { count, unended: 0, last: 'failed' } as const;
    const verdict = decide(
      { attempts, part: 'due', isOver: false, cameInTime: true, isPending: false },
      { attempts: Infinity, retryDelay },
    );
    return verdict.do === 'begin' && verdict.pause;
  };
  assert.deepEqual(
    [pauseOf(5_000, 1), pauseOf(5_000, 0), pauseOf(3, 7_200_000)],
    [3_600_000, 0, 7_200_000],
  );
});
