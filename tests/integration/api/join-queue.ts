import { acquire, type Lease, type LockStore } from 'dlock-js';

/** Begins to wait for a held lock. Resolves once the store has given the caller a place in its queue. */
export function joinQueue(store: LockStore, name: string): Promise<{ lease: Promise<Lease> }> {
  return new Promise((resolve, reject) => {
    const send = store.acquire.bind(store);
    store.acquire = async (...request) => {
      const answer = await send(...request);
      if (!answer.granted && answer.placeFor) resolve({ lease });
      return answer;
    };
    const lease = acquire(store, name);
    lease.catch(reject);
  });
}
