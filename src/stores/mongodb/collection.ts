/** The collection that a MongoStore needs, and messages for everything else that is passed by mistake. */
import { clientShown } from '../shared/clients.js';
import type { Stream } from './stream.js';

/** The part of a collection of the package `mongodb` (6 to 8) that the store needs. */
export interface MongoCollection {
  /** Changes one document by a pipeline, and resolves to the changed document. */
  findOneAndUpdate(filter: object, update: object[], options: object): Promise<unknown>;
  /** Changes one document. Resolves to an object with `matchedCount`. */
  updateOne(filter: object, update: object, options: object): Promise<unknown>;
  /** Replaces one document. Resolves to an object with `matchedCount`. */
  replaceOne(filter: object, next: object, options: object): Promise<unknown>;
  /** Opens a change stream, which wakes waiting processes. */
  watch(pipeline: object[], options?: object): Stream;
}

/** @throws TypeError for anything but a collection. The message says how to get one from the given object. */
export function checkCollection(given: unknown): void {
  const has = (method: string) => typeof Object(given)[method] === 'function';
  const methods = ['findOneAndUpdate', 'updateOne', 'replaceOne', 'watch'];
  // A model of mongoose is a function. It has these methods, too, but changes their arguments.
  if (typeof given === 'object' && methods.every(has)) return;
  throw new TypeError(
    `MongoStore needs a collection of mongodb, not ${shownWithRemedy(given, has)}`,
  );
}

function shownWithRemedy(given: unknown, has: (method: string) => boolean): string {
  if (has('findOneAndUpdate')) return 'a model of mongoose: pass its .collection';
  if (has('collection')) return "a database: pass its .collection('dlock_locks')";
  if (has('db')) return "a client: pass its .db().collection('dlock_locks')";
  return clientShown(given);
}
