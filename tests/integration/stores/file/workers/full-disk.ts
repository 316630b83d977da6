/**
 * Holds a lease on a full disk, while another caller waits for the lock. Argument: the directory of a small file
 * system, which it fills. Reports whether the lease was renewed, and whether the other caller got the lock after it.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { acquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { eventually } from '../../../../../src/testing/fixture.js';

const [place = ''] = process.argv.slice(2);
/** Long enough for a slow machine. The lease is renewed after a third of it. */
const ttl = 10_000;
const directory = join(place, 'locks');
const lease = await acquire(new FileStore(directory, { ttl }), 'import');
const waiting = acquire(new FileStore(directory), 'import');
await eventually('the disk is full', () =>
  writeFile(join(place, 'ballast'), Buffer.alloc(8_192), { flag: 'a' }).then(
    () => false,
    ({ code }) => code === 'ENOSPC',
  ),
);
const left = lease.remaining;
await eventually('the lease is renewed', () => lease.remaining > left);
const released = await lease.release();
const next = await waiting;
process.send?.({ released, served: await next.release() }, () => process.exit());
