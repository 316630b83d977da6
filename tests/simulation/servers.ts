/** The servers that all simulated processes share: a single one, or the members of a quorum. */
import type { Entry, SimulatedServer } from './server.js';

export class Servers {
  readonly all: readonly SimulatedServer[];
  readonly #majority: number;

  constructor(all: readonly SimulatedServer[]) {
    this.all = all;
    this.#majority = Math.floor(all.length / 2) + 1;
  }

  get isQuorum(): boolean {
    return this.all.length > 1;
  }

  at(index: number): SimulatedServer {
    return this.all[index % this.all.length] as SimulatedServer;
  }

  /** Whether a majority of the servers meets a condition. */
  majority(areSo: (server: SimulatedServer) => boolean): boolean {
    return this.all.filter(areSo).length >= this.#majority;
  }

  /** The latest time that a majority of the servers reaches. */
  majorityTime(timeOf: (server: SimulatedServer) => number): number {
    return this.all.map(timeOf).sort((a, b) => b - a)[this.#majority - 1] as number;
  }

  /** Until when a majority of the servers has the token as a holder with this limit. 0 if no majority has. */
  endOf(name: string, token: string, limit = 1): number {
    return this.majorityTime((server) => {
      const holder = server.holder(name, token);
      // A stray attempt of an earlier caller may have taken the lock with another limit. That can serve a shared lease.
      const isOfStray = limit > 1 && server.hadStray(token);
      return holder && (holder.limit === limit || isOfStray) ? holder.end : 0;
    });
  }

  /** Whether any server has evicted the key of a token. The library promises nothing to such a token. */
  evicted(token: string): boolean {
    return this.all.some((server) => server.evicted.has(token));
  }

  /** Whether any server may have lost a record that should have lasted. */
  get haveForgotten(): boolean {
    return this.all.some((server) => server.evicted.size > 0 || server.restartedEmpty);
  }

  /** Marks the present position in the log of each server, for `majorityDid`. */
  mark(): ReadonlyMap<SimulatedServer, number> {
    return new Map(this.all.map((server) => [server, server.log.length]));
  }

  /** Whether a majority of the servers has executed such a request since a mark. */
  majorityDid(
    mark: ReadonlyMap<SimulatedServer, number>,
    isIt: (entry: Entry) => boolean,
  ): boolean {
    return this.majority((server) => server.log.slice(mark.get(server)).some(isIt));
  }
}
