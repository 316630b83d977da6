/** The example for NestJS. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { eventually } from '../../src/testing/fixture.js';
import { Jobs } from '../nestjs-jobs.js';
import { ownDirectory } from './two-stores.js';

@Module({ providers: [Jobs] })
class AppModule {}

test('two instances run a job once for each time, and a shutdown stops it', async () => {
  process.env.DLOCK_STORE = pathToFileURL(ownDirectory()).href;
  const start = () => NestFactory.createApplicationContext(AppModule, { logger: false });
  const apps = [await start(), await start()];
  const runs: string[] = [];
  let finished = 0;
  const body: Parameters<Jobs['add']>[2] = async ({ signal }, { period }) => {
    if (runs.push(period) === 3) await once(signal, 'abort');
    finished += 1;
  };
  for (const app of apps) await app.get(Jobs).add('import', '* * * * * *', body, { ttl: '5s' });
  await eventually('the third run starts', () => runs.length >= 3, 90_000);
  await Promise.all(apps.map((app) => app.close()));
  assert.deepEqual([new Set(runs).size, finished], [3, 3]);
});
