/**
 * A NestJS provider for jobs that run on one instance. Add it to `providers`, inject it, and use it in place of `@Cron`:
 *
 *     onApplicationBootstrap() {
 *       return this.jobs.add('import', '0 * * * *', ({ signal }) => this.importOrders(signal));
 *     }
 *
 * With `enableShutdownHooks()`, a shutdown stops the running jobs, and another instance takes them over.
 */
import { Injectable, Logger, type OnModuleDestroy } from '@nestjs/common';
import { openStore } from 'dlock-js/open';
import { type Job, type ScheduleOptions, schedule } from 'dlock-js/schedule';

type Body = Parameters<typeof schedule>[3];

@Injectable()
export class Jobs implements OnModuleDestroy {
  readonly #store = openStore(process.env.DLOCK_STORE);
  readonly #jobs: Job[] = [];

  async add(name: string, pattern: string, body: Body, options?: ScheduleOptions): Promise<void> {
    const onError = (error: unknown) => new Logger(name).error(error);
    this.#jobs.push(schedule(await this.#store, name, pattern, body, { onError, ...options }));
  }

  async onModuleDestroy(): Promise<void> {
    await Promise.all(this.#jobs.map((job) => job.stop()));
    await (await this.#store).close();
  }
}
