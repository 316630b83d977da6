/** What can become of a request on its way to a store and back, by the clock of the library. */
import { pause } from '../../src/base/time/clock.js';
import { cut, never } from './scripted-store.js';

export type Operation = 'acquire' | 'extend' | 'release';

/** Decides what becomes of a request. `send` passes it on to the server. */
export type Fate = <T>(send: () => Promise<T>) => Promise<T>;

export const pass: Fate = (send) => send();
export const fail: Fate = () => Promise.reject(cut);
export const hang: Fate = () => never;
export const loseReply: Fate = (send) => send().then(() => fail(send));

export function arriveAfter(ms: number): Fate {
  return (send) => pause(ms).then(send);
}

export function replyAfter(ms: number): Fate {
  return (send) => send().finally(() => pause(ms));
}

export function failButArriveAfter(ms: number): Fate {
  return (send) => {
    void (ms > 0 ? pause(ms).then(send) : send());
    return fail(send);
  };
}
