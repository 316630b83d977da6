/** A signal to dlock's whole process group ends a script, but not yet the script's worker. */

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { execa } from 'execa';
import { startOf } from '../../../src/cli/process/list.js';
import { eventually } from '../../../src/testing/fixture.js';
import {
  blockingScript,
  cli,
  dlock,
  fileStore,
  fresh,
  lines,
  needsLinux,
} from '../../support/command.js';
import { hasStopped } from '../../support/servers/processes.js';

/** Runs `script`, in which `$WORKER` is a program for sh. The worker logs its signals, and goes on until `finish`. */
const start = (script: string, ...options: string[]) => startWith([], script, options);

async function startWith(nodeOptions: string[], script: string, options: string[] = []) {
  const [store, log] = [fileStore(), fresh('log')];
  const { script: block, finish } = blockingScript();
  const traps = ['TERM', 'INT', 'HUP', 'USR1'].map(
    (name) => `trap 'echo ${name} >> ${log}' ${name}`,
  );
  const WORKER = ['exec >&- 2>&-', ...traps, `echo $$ >> ${log}`, block].join('; ');
  const args = [
    cli,
    '--verbose',
    '--grace',
    '100ms',
    ...options,
    'job',
    '--',
    'sh',
    '-c',
    `${script}; true`,
  ];
  const env = { DLOCK_STORE: store, WORKER };
  const ended = execa(process.execPath, [...nodeOptions, ...args], {
    env,
    detached: true,
    forceKillAfterDelay: false,
    reject: false,
  });
  let stderr = '';
  ended.stderr.on('data', (data) => (stderr += data));
  await eventually('the worker runs', async () => (await lines(log)).length > 0, 60_000);
  const worker = Number((await lines(log))[0]);
  await untilOld(worker);
  return {
    store,
    worker,
    ended,
    finish,
    signal: (signal: NodeJS.Signals) => process.kill(-Number(ended.pid), signal),
    sees: (signal: NodeJS.Signals) =>
      eventually(`dlock sees ${signal}`, () => stderr.includes(signal), 60_000),
    waits: () => eventually('dlock waits', () => stderr.includes('keeping the lock'), 60_000),
    received: async () => (await lines(log)).slice(1),
    next: async () => (await dlock(['job', '--', 'true'], { store })).exitCode,
  };
}

async function untilOld(pid: number): Promise<void> {
  await eventually('the process is too old to count as started by a trap', async () => {
    const { stdout: ticks } = await execa('cut', ['-d', ' ', '-f', '22', '/proc/self/stat']);
    return Number(ticks) > Number(startOf(pid)) + 10;
  });
}

/** A script that waits for `begin`, and then starts a process in the background. */
function lateProcess(t: TestContext, detach = 'setsid') {
  const [log, gate] = [fresh('late'), blockingScript()];
  return {
    script: `${gate.script}; ${detach} sleep 100 >/dev/null 2>&1 & echo $! > ${log}`,
    /** Resolves to its pid. */
    async begin() {
      await gate.finish();
      await eventually('the late process runs', async () => (await lines(log)).length > 0, 60_000);
      const pid = Number((await lines(log))[0]);
      t.after(() => startOf(pid) && process.kill(pid));
      return pid;
    },
  };
}

/** A script for bash, which runs `trap` when a signal ends `body`. */
const trapping = (trap: string, body = 'sh -c "$WORKER" & wait') =>
  `bash -c 'end() { ${trap}; }; trap end EXIT; ${body}'`;

describe('a signal to the group', { concurrency: 4, skip: needsLinux }, () => {
  for (const [script, signal, received] of [
    ['sh -c "$WORKER"', 'SIGTERM', /^TERM$/],
    ['sh -c "$WORKER"', 'SIGUSR1', /^USR1$/],
    // timeout signals its child, and then its group.
    ['timeout 1h sh -c "$WORKER"', 'SIGTERM', /^TERM(,TERM)?$/],
    ['setsid sh -c "$WORKER"', 'SIGHUP', /^TERM$/],
    // A process in the background ignores SIGINT.
    ['sh -c "$WORKER" & wait', 'SIGINT', /^TERM$/],
  ] as const) {
    test(`${signal}, ${script}: the worker is told, and cleans up under the lock`, async () => {
      const run = await start(script);
      run.signal(signal);
      await run.waits();
      await eventually('it is told', async () => (await run.received()).length > 0);
      assert.equal(await run.next(), 75);
      await run.finish();
      assert.equal((await run.ended).signal, signal);
      assert.match(`${await run.received()}`, received);
      assert.equal(await run.next(), 0);
    });
  }

  for (const [signal, detach] of [
    ['SIGTERM', 'nohup'],
    ['SIGINT', 'setsid'],
  ] as const) {
    test(`${signal}: a service that a trap starts with ${detach} runs on, and only the worker keeps the lock`, async (t) => {
      const late = lateProcess(t, detach);
      const run = await start(`exec ${trapping(late.script)}`);
      run.signal(signal);
      await run.sees(signal);
      const service = await late.begin();
      await run.waits();
      assert.equal(await run.next(), 75);
      await run.finish();
      await run.ended;
      assert.ok(startOf(service));
      assert.equal(await run.next(), 0);
    });
  }

  test('a service runs on even if the machine was slow to start the command', async (t) => {
    const slowly = `import { ChildProcess } from 'node:child_process';
      const { spawn } = ChildProcess.prototype;
      ChildProcess.prototype.spawn = function (options) {
        if (options.file === 'sh') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_000);
        return spawn.call(this, options);
      };`;
    const late = lateProcess(t);
    const run = await startWith(
      [`--import=data:text/javascript,${slowly}`],
      `exec ${trapping(late.script)}`,
    );
    run.signal('SIGTERM');
    await run.sees('SIGTERM');
    const service = await late.begin();
    await run.finish();
    await run.ended;
    assert.ok(startOf(service));
  });

  test('the service of an inner script runs on, even if dlock signals a worker during the trap', async (t) => {
    const [late, trap] = [lateProcess(t), blockingScript()];
    const body = '(trap "" HUP; sh -c "$WORKER" &); sleep 100';
    const run = await start(trapping(`${late.script}; ${trap.script}`, body), '--grace', '2s');
    run.signal('SIGHUP');
    await run.sees('SIGHUP');
    const service = await late.begin();
    await eventually('the worker is told', async () => (await run.received()).length > 0);
    await Promise.all([trap.finish(), run.finish()]);
    await run.ended;
    assert.ok(startOf(service));
  });

  for (const [cause, grace] of [
    ['dlock ends the worker', '100ms'],
    ['the worker ends after a further signal', '1h'],
  ] as const) {
    test(`a worker's late child is stopped if ${cause}`, async (t) => {
      const [late, trap, parent] = [lateProcess(t), blockingScript(), blockingScript()];
      const body = `(trap "" HUP USR1; sh -c "$WORKER" & ${late.script}; ${parent.script}) & wait`;
      const run = await start(
        `exec ${trapping(trap.script, body)}`,
        '--grace',
        grace,
        '--ttl',
        '3h',
      );
      run.signal('SIGHUP');
      await run.sees('SIGHUP');
      const child = await late.begin();
      await trap.finish();
      await run.waits();
      if (grace === '1h') {
        run.signal('SIGUSR1');
        await run.sees('SIGUSR1');
        await parent.finish();
      }
      await run.finish();
      await run.ended;
      assert.ok(!startOf(child));
    });
  }

  test('a child that a worker starts while dlock stops it is stopped, too, but an earlier service is not', async (t) => {
    const [ofTrap, ofWorker] = [lateProcess(t), lateProcess(t)];
    const worker = `(last() { ${ofWorker.script}; exit; }; trap last TERM; trap "" HUP; sh -c "$WORKER" & wait)`;
    // The service starts its own child only during the stop.
    const trap = `(${ofTrap.script}; wait) >/dev/null 2>&1 & true`;
    const gate = blockingScript();
    const run = await start(
      `exec ${trapping(`${gate.script}; ${trap}`, `${worker} & wait`)}`,
      '--grace',
      '5s',
    );
    run.signal('SIGHUP');
    await run.sees('SIGHUP');
    await gate.finish();
    await run.waits();
    run.ended.kill('SIGTERM');
    await eventually('the stop has begun', async () => (await run.received()).length > 0);
    const [service, child] = await Promise.all([ofTrap.begin(), ofWorker.begin()]);
    await run.ended;
    assert.ok(!startOf(child));
    assert.ok(startOf(service));
  });

  test('a process from between two signals is no service, even if dlock sees the end of the script first', async (t) => {
    const [late, log] = [lateProcess(t), fresh('script')];
    const run = await start(
      `echo $$ > ${log}; trap 'trap - HUP' HUP; sh -c "$WORKER" & ${late.script}; wait`,
    );
    run.signal('SIGHUP');
    await run.sees('SIGHUP');
    const child = await late.begin();
    await untilOld(child);
    const script = Number((await lines(log))[0]);
    run.ended.kill('SIGSTOP');
    await eventually('dlock is suspended', () => hasStopped(Number(run.ended.pid)));
    run.signal('SIGHUP');
    await eventually('the script has ended', () => hasStopped(script));
    run.ended.kill('SIGCONT');
    await run.finish();
    await run.ended;
    assert.ok(!startOf(child));
  });

  test('a worker that ignores the signal is left alone for --grace', async () => {
    const run = await start('sh -c "$WORKER" & wait', '--grace', '1h', '--ttl', '3h');
    run.signal('SIGINT');
    await run.waits();
    await run.finish();
    await run.ended;
    assert.deepEqual(await run.received(), []);
  });

  test('a worker that has survived SIGHUP gets a later SIGTERM once', async () => {
    const run = await start('sh -c "$WORKER"');
    run.signal('SIGHUP');
    await run.waits();
    run.signal('SIGTERM');
    await eventually('it arrives', async () => (await run.received()).length > 1);
    assert.equal(await run.next(), 75);
    await run.finish();
    await run.ended;
    assert.deepEqual(await run.received(), ['HUP', 'TERM']);
  });

  test('a second one kills a worker that does not end', async () => {
    const run = await start('sh -c "$WORKER"');
    run.signal('SIGTERM');
    await run.waits();
    run.signal('SIGINT');
    assert.equal((await run.ended).signal, 'SIGTERM');
    assert.ok(!startOf(run.worker));
  });

  test('the worker is killed if the lock is lost meanwhile', async () => {
    const run = await start('sh -c "$WORKER"', '--ttl', '12s');
    run.signal('SIGTERM');
    await run.waits();
    await dlock(['--break', 'job'], { store: run.store });
    assert.match((await run.ended).stderr, /is lost.*stopping the command/);
    assert.ok(!startOf(run.worker));
  });

  test('a daemon runs on if its script handles the signal, and ends by itself', async () => {
    const run = await start('trap true TERM; setsid sh -c "$WORKER" & wait');
    run.signal('SIGTERM');
    assert.equal((await run.ended).exitCode, 0);
    assert.ok(startOf(run.worker));
    await run.finish();
  });
});

test('after a signal to dlock alone, a worker without its environment is stopped, too', {
  skip: needsLinux,
}, async () => {
  const run = await start('env -i sh -c "$WORKER"');
  run.ended.kill('SIGTERM');
  await run.ended;
  assert.ok(!startOf(run.worker));
});

for (const [signal, fate] of [
  ['SIGTERM', 'is stopped'],
  ['SIGHUP', 'runs on'],
] as const) {
  test(`after ${signal} to dlock alone, the service of a trap ${fate}`, {
    skip: needsLinux,
  }, async (t) => {
    const late = lateProcess(t);
    const run = await start(`exec ${trapping(late.script)}`);
    run.ended.kill(signal);
    await run.sees(signal);
    const service = await late.begin();
    await run.ended;
    assert.ok(!startOf(run.worker));
    assert.equal(startOf(service) ? 'runs on' : 'is stopped', fate);
  });
}
