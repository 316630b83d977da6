/**
 * A web server that handles the orders of each customer one at a time, and the orders of different customers in
 * parallel, however many processes it runs in.
 */
import { type Lease, type LockStore, locked, StoreError } from 'dlock-js';
import { type FastifyInstance, fastify } from 'fastify';

/** Must stop when `signal` aborts, since the customer's next order may start then. */
export type PlaceOrder = (customer: string, signal: AbortSignal) => Promise<object>;

export function buildServer(store: LockStore, placeOrder: PlaceOrder): FastifyInstance {
  const server = fastify();

  server.post<{ Params: { id: string } }>('/customers/:id/orders', async (request, reply) => {
    const { id } = request.params;
    const body = (lease: Lease) => placeOrder(id, lease.signal);
    try {
      const outcome = await locked(store, `customer ${id}`, body, { wait: 5_000 });
      if (outcome.ran) return outcome.value;
      reply.code(409).header('Retry-After', '5');
      return { error: 'Another order of this customer is still being placed' };
    } catch (error) {
      if (Object(error).statusCode < 500) throw error; // the client's mistake
      // Fastify would send the error's message to the client, and that may contain the address of the store.
      console.error(error);
      return reply.code(error instanceof StoreError ? 503 : 500).send();
    }
  });

  return server;
}
