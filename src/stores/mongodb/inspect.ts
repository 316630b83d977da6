/** Reads and breaks the locks of a `MongoStore`, for the command. */
import type { Collection, Document } from 'mongodb';
import { defaults } from '../../base/arguments/defaults.js';
import { inspectCas } from '../shared/cas/inspect.js';
import { type Inspector, pageSize } from '../shared/inspect.js';
import { readableId } from '../shared/readable-id.js';
import { documentOf, type LockDocument, lockIn, unchanged } from './document.js';
import { projection, Requests } from './requests.js';

type Found = LockDocument & { readonly now: Date };

export function inspectMongo(collection: Collection): Inspector {
  const requests = new Requests(collection, defaults.timeout);
  const query = (filter: Document) =>
    collection.find(filter, { batchSize: pageSize }).project<Found>(projection);

  async function find(name: string) {
    const [document] = await query({ _id: readableId(name) }).toArray();
    if (!document) return undefined;
    const { now: date, ...found } = document;
    const [lock, now] = [lockIn(found), date.getTime()];
    const swap = (fence: number) =>
      requests.replace(unchanged(found), documentOf(found._id, lock, fence, now));
    return { lock, now, fence: found.fence, swap };
  }

  return inspectCas({
    read: find,
    find,
    async *list(start) {
      const begins = (text: string) => ({ _id: { $gte: text, $lt: `${text}\u{10ffff}` } });
      const isInUse = [{ $expr: { $gt: ['$ends', '$$NOW'] } }, { 'queue.0': { $exists: true } }];
      const filter = { $and: [{ $or: [start, 'sha256='].map(begins) }, { $or: isInUse }] };
      for await (const found of query(filter)) {
        yield [{ id: found._id, lock: lockIn(found), now: found.now.getTime() }];
      }
    },
  });
}
