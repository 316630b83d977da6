/**
 * Dlock in NestJS. Add `DlockModule` to the `imports` of a module, and its services can inject two things: `Jobs` runs
 * a job on one of your instances, and `LOCK_STORE` is the store. docs/frameworks.md#nestjs shows such a service.
 *
 * Call `app.enableShutdownHooks()`. On SIGTERM, a running job then gets 25 seconds to finish. After that, its signal
 * aborts, and another instance does the run.
 */
import {
  Inject,
  Injectable,
  Logger,
  Module,
  type OnApplicationShutdown,
  type OnModuleDestroy,
} from '@nestjs/common';
import { type OpenedStore, openStore } from 'dlock-js/open';
import { type Job, type ScheduleOptions, schedule } from 'dlock-js/schedule';

export const LOCK_STORE = Symbol('LOCK_STORE');

type Body = Parameters<typeof schedule>[3];

@Injectable()
export class Jobs implements OnModuleDestroy {
  @Inject(LOCK_STORE) private readonly store!: OpenedStore;
  readonly #jobs: Job[] = [];

  add(name: string, pattern: string, body: Body, options?: ScheduleOptions): Job {
    const onError = (error: unknown) => new Logger(name).error(error);
    const job = schedule(this.store, name, pattern, body, { onError, ...options });
    this.#jobs.push(job);
    return job;
  }

  async onModuleDestroy(): Promise<void> {
    await Promise.all(this.#jobs.map((job) => job.stop({ wait: '25s' })));
  }
}

@Module({
  providers: [{ provide: LOCK_STORE, useFactory: () => openStore(process.env.DLOCK_STORE) }, Jobs],
  exports: [LOCK_STORE, Jobs],
})
export class DlockModule implements OnApplicationShutdown {
  @Inject(LOCK_STORE) private readonly store!: OpenedStore;

  /** This hook is the last one. By now, the jobs have stopped and the HTTP server is closed. */
  async onApplicationShutdown(): Promise<void> {
    await this.store.close();
  }
}
