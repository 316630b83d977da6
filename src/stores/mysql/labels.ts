/** Writes the name and the owner of a lock for `dlock --status`, if the table has these optional columns. */
import { clock } from '../../base/time/clock.js';
import { lacksColumn } from './errors.js';
import type { HashedRequest, Statement, Statements } from './statements.js';

/** After how many milliseconds the store tries again whether the table has the columns. */
const retryAfter = 600_000;
const mostRemembered = 10_000;

export class Labels {
  readonly #statements: Statements;
  readonly #send: (statement: Statement) => Promise<unknown>;
  /** The id and the owner of each recent write. A row keeps its labels, so each lease writes them only once. */
  readonly #written = new Set<string>();
  #retryAt = -Infinity;

  constructor(statements: Statements, send: (statement: Statement) => Promise<unknown>) {
    this.#statements = statements;
    this.#send = send;
  }

  /** Writes the name and the owner into the lock's row, unless this store has done so already. Never rejects. */
  async write(request: HashedRequest, name: string, owner = '-'): Promise<void> {
    const label = request.id + owner;
    if (this.#written.has(label) || clock.monotonic() < this.#retryAt) return;
    try {
      await this.#send(this.#statements.label(request, name, owner));
      if (this.#written.size === mostRemembered) this.#written.clear();
      this.#written.add(label);
    } catch (error) {
      if (lacksColumn(error)) this.#retryAt = clock.monotonic() + retryAfter;
    }
  }
}
