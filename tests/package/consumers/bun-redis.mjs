/** Passes a lock between two stores on Bun's own Redis client. Argument: the URL of a Redis server. */
import assert from 'node:assert/strict';
import { RedisClient } from 'bun';
import { acquire, tryAcquire } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';

const redis = new RedisClient(process.argv[2]);
const open = () => new RedisStore((command, args) => redis.send(command, args));
const name = `bun ${process.pid}`;

const first = await acquire(open(), name);
assert.equal(await tryAcquire(open(), name), null);
const waiting = acquire(open(), name);
await first.extend();
await first.release();
const second = await waiting;
assert.ok(second.fence > first.fence);
console.log(await second.release());
redis.close();
