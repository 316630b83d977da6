/** Everybody who is measured, in the order of the tables. */
import { isChosen } from '../choice.js';
import { advisoryLocks, preparedAdvisoryLocks } from './advisory.js';
import { asyncMutex } from './async-mutex.js';
import { bares } from './bare.js';
import type { Ability, Contestant } from './contestant.js';
import { dlocks, documentStores, openedStores } from './dlock.js';
import { redisSemaphore } from './redis-semaphore.js';
import { redlock } from './redlock.js';
import { redlockUniversal } from './redlock-universal.js';
import { simpleRedisMutex } from './simple-redis-mutex.js';
import { verrou } from './verrou.js';

const all: readonly Contestant[] = [
  ...dlocks,
  redlock,
  redisSemaphore,
  verrou,
  redlockUniversal,
  simpleRedisMutex,
  ...bares,
  asyncMutex,
];

export const contestants = all.filter(isChosen);

/** The contestants of the measures of load: those that renew their locks. */
export const underLoad = [...dlocks, ...documentStores, ...all.slice(dlocks.length)].filter(
  (contestant) => isChosen(contestant) && !contestant.lacks.telling,
);

const onEveryStore = [...dlocks, ...documentStores].filter(({ server }) => server !== 'none');
/** These stores cannot count holders. */
const exclusive: readonly Contestant['server'][] = ['memcached', 'mysql', 'etcd'];

export const sharing = [
  ...onEveryStore.filter(({ server }) => !exclusive.includes(server)),
  redisSemaphore,
].filter(isChosen);

export const takingSeveral = [...onEveryStore, redlock].filter(isChosen);

export const onPostgres = [
  ...dlocks.filter(({ server }) => server === 'postgres'),
  advisoryLocks,
  preparedAdvisoryLocks,
].filter(isChosen);

export const fromUrl = openedStores.filter(isChosen);

export function contestantNamed(name: string): Contestant {
  const contestant = [...contestants, ...underLoad, ...fromUrl, ...onPostgres].find(
    (each) => each.name === name,
  );
  if (!contestant) throw new RangeError(`There is no contestant ${name}`);
  return contestant;
}

/** Those who can do what a measure asks for, and the reasons of all others but the bare clients. */
export function able(...abilities: Ability[]) {
  const reasonOf = ({ lacks }: Contestant) => abilities.map((each) => lacks[each]).find(Boolean);
  return {
    able: contestants.filter((contestant) => !reasonOf(contestant)),
    unable: contestants.flatMap((contestant) => {
      const reason = reasonOf(contestant);
      return reason && !contestant.name.startsWith('bare') ? [{ contestant, reason }] : [];
    }),
  };
}
