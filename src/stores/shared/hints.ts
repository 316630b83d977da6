import type { OnBreak } from '../../base/breaks.js';
import type { ConnectionHints } from '../../store.js';

/** Combines several hints into one object, which passes each call on to all of them. */
export function combined(all: readonly (ConnectionHints | undefined)[]): ConnectionHints {
  const sources = all.flatMap((hints) => hints?.onBreak ?? []);
  const onBreak: OnBreak = (callback) => {
    const stops = sources.map((listen) => listen(callback));
    return () => {
      for (const stop of stops) stop();
    };
  };
  return {
    countLocks(change, cause) {
      for (const hints of all) hints?.countLocks(change, cause);
    },
    expectLock(name) {
      for (const hints of all) hints?.expectLock?.(name);
    },
    isResting: () => all.some((hints) => hints?.isResting?.()),
    onBreak: sources.length > 0 ? onBreak : undefined,
  };
}
