/** The queue of a simulated server: an independent implementation of the rules in src/stores/shared/queue-policy.ts. */
import type { News } from '../../src/store.js';

interface Place {
  readonly token: string;
  /** Wakes the waiting process. Absent: the process polls. */
  call?: ((news: News) => boolean) | undefined;
  /** How many holders the waiting caller allows at once. */
  limit: number;
  /** When the place expires, in true time. */
  keptUntil: number;
}

/** When the first and the last place behind a reservation should ask, in milliseconds, unless they are woken before. */
const alarms = [1_050, 2_050];

export class SimulatedQueue {
  readonly places: Place[] = [];

  /** The first place that has not expired. */
  first(now: number): Place | undefined {
    while (this.places[0] && this.places[0].keptUntil <= now) this.places.shift();
    return this.places[0];
  }

  /** Takes the last place, or renews the one that the token already has. */
  join(
    { token, call, limit }: Omit<Place, 'keptUntil'>,
    patience: number,
    now: number,
  ): { ahead: number; keptFor: number } {
    this.first(now);
    let ahead = this.places.findIndex((place) => place.token === token);
    if (ahead < 0) ahead = this.places.push({ token, call, limit, keptUntil: 0 }) - 1;
    const keptFor = patience * Math.max(1, ahead);
    Object.assign(this.places[ahead] as Place, { call, limit, keptUntil: now + keptFor });
    return { ahead, keptFor };
  }

  /** Returns the first place to a token whose reservation could not be used. */
  returnFirst(place: Place): void {
    this.places.unshift(place);
  }

  leave(token: string): void {
    const index = this.places.findIndex((place) => place.token === token);
    if (index >= 0) this.places.splice(index, 1);
  }

  /** Asks two waiting processes to take over if the reservation before them is not used. */
  alarm(): void {
    const [first, ...others] = this.places;
    for (const [index, place] of [first, others.at(-1)].entries()) {
      place?.call?.({ after: alarms[index] });
    }
  }
}
