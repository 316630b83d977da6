/**
 * A consumer of a queue that may only run on one server at a time. One server leads and consumes, and the others stand
 * by. Start `npx tsx examples/leader.ts` in two terminals, and stop the leader: the other process takes over.
 *
 * If a message cannot be handled, the process exits with an error. Let systemd or Kubernetes restart it.
 */
import { existsSync } from 'node:fs';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Lease, lead, settled } from 'dlock-js';
import { FileStore } from 'dlock-js/file';

const directory = process.argv[2] ?? 'consumer';
const store = new FileStore(join(directory, 'locks'), { ttl: 10_000 });

/** Holds the number of the last handled message, as a real queue would. */
const offset = join(directory, 'offset.txt');

/** Handles one message after the other, until the process stops leading or shuts down. */
async function consume(lease: Lease): Promise<void> {
  console.log(`${process.pid} leads, with fence ${lease.fence}`);
  // Writing to `offset` directly would leave that file empty if the process died in the middle.
  const draft = `${offset}.${process.pid}`;
  for (;;) {
    const next = existsSync(offset) ? Number(await readFile(offset, 'utf8')) + 1 : 1;
    await handle(next, lease.signal);
    await writeFile(draft, String(next));
    // A leader that was paused for longer than the ttl must not set the offset back.
    lease.assertHeld();
    await rename(draft, offset);
  }
}

/** A placeholder for the real work. If the leader dies in the middle, the next leader repeats the message. */
async function handle(message: number, signal: AbortSignal): Promise<void> {
  await sleep(500, undefined, { signal });
  console.log(`${process.pid} has handled message ${message}`);
}

async function main(): Promise<void> {
  const shutdown = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.once(signal, () => shutdown.abort(new Error(`Ended by ${signal}`)));
  }
  await mkdir(directory, { recursive: true });
  try {
    await lead(store, 'consumer', consume, { signal: shutdown.signal });
  } catch (error) {
    if (error !== shutdown.signal.reason) throw error;
  }
  await settled(store, { wait: 2_000 });
  console.log(`${process.pid} ends`);
}

main();
