/** Starts the process whose store is tested, and gives it orders. */
import type { ChildProcess } from 'node:child_process';
import { type Mutant, mutating } from '../../simulation/core.js';
import { compileWith, ended, forkCompiled } from '../../support/workers.js';
import type { Plan } from './plan.js';
import type { Orders } from './worker.js';

/** The process has failed, or has ended too early. The message is what it has printed. */
export class Crash extends Error {}

const file = new URL('worker.ts', import.meta.url);
let intact: Promise<string> | undefined;

export class Subject implements Disposable {
  readonly #process: ChildProcess;
  readonly #answers = new Map<number, (result: unknown) => void>();
  readonly #crashed: Promise<never>;
  #orders = 0;
  #printed = '';

  private constructor(program: string, args: string[]) {
    this.#process = forkCompiled(program, args, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
    this.#process.stderr?.on('data', (text) => {
      this.#printed += text;
    });
    this.#process.on('message', ([id, result]: [number, unknown]) =>
      this.#answers.get(id)?.(result),
    );
    this.#crashed = new Promise((_, reject) =>
      this.#process.once('close', () => reject(new Crash(this.#printed))),
    );
    this.#crashed.catch(() => {}); // in the end, it exits without an order
  }

  static async start(url: string, { ttl, timeout }: Plan, mutant?: Mutant): Promise<Subject> {
    intact ??= compileWith(file, []);
    const subject = new Subject(await (mutant ? compileWith(file, [mutating(mutant)]) : intact), [
      url,
      JSON.stringify({ ttl, timeout }),
    ]);
    await subject.#answerTo(0);
    return subject;
  }

  /** @throws Crash. */
  tell<Order extends keyof Orders>(order: Order, ...argument: Parameters<Orders[Order]>) {
    const id = ++this.#orders;
    this.#process.send([id, order, ...argument], () => {}); // fails after a crash
    return this.#answerTo(id) as ReturnType<Orders[Order]>;
  }

  /** Closes the channel, which keeps the process alive, and resolves once that has ended. @throws Crash. */
  async letEnd(): Promise<void> {
    this.#process.disconnect();
    if ((await ended(this.#process)) !== 0) throw new Crash(this.#printed);
  }

  [Symbol.dispose](): void {
    this.#process.kill('SIGKILL');
  }

  #answerTo(id: number): Promise<unknown> {
    const answer = Promise.race([
      new Promise((resolve) => this.#answers.set(id, resolve)),
      this.#crashed,
    ]);
    answer.catch(() => {}); // several orders may be pending, and one of them reports the crash
    return answer;
  }
}
