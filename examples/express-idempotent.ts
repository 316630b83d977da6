/**
 * Makes each payment once, however often the client sends the request. A client that gets no answer sends the request
 * again with the same `Idempotency-Key`, while another server may still be handling the first one.
 */
import { type LockStore, locked, StoreError } from 'dlock-js';
import express, { type ErrorRequestHandler, type Express } from 'express';

export interface Payments {
  /** Returns the result of the payment with this key, if it was made. */
  find(key: string): Promise<object | undefined>;
  /** Makes the payment, and stores the result under the key. Must stop when `signal` aborts. */
  make(key: string, order: unknown, signal: AbortSignal): Promise<object>;
}

export function buildApp(store: LockStore, payments: Payments): Express {
  const app = express();
  app.use(express.json());

  app.post('/payments', async (request, response) => {
    const key = request.get('Idempotency-Key');
    if (!key) {
      response.status(400).json({ error: 'A payment needs an Idempotency-Key' });
      return;
    }
    // If the client disconnects, the request stops waiting for the lock. A payment that has started is completed, and
    // the client's next request finds it.
    const disconnected = new AbortController();
    response.once('close', () => disconnected.abort(new Error('The client has disconnected')));
    const options = { wait: 10_000, signal: disconnected.signal };

    // `find` must run under the lock. Otherwise another server could be making the payment at the same time.
    const outcome = await locked(
      store,
      `payment ${key}`,
      async ({ signal }) => (await payments.find(key)) ?? payments.make(key, request.body, signal),
      options,
    );
    if (outcome.ran) response.json(outcome.value);
    else retryLater(response, 409, 'This payment is still being made');
  });

  app.use(onError);
  return app;
}

/**
 * Express 5 passes the errors of async handlers to this function. Its default handler would show them to the client.
 */
const onError: ErrorRequestHandler = (error, _request, response, _next) => {
  console.error(error);
  // The store of the locks failed. The payment was not started, or its outcome is unknown.
  if (error instanceof StoreError) retryLater(response, 503, 'Payments are unavailable');
  // Express sets `expose` for a client's mistake, such as malformed JSON.
  else response.sendStatus(error.expose ? error.status : 500);
};

function retryLater(response: express.Response, status: number, error: string): void {
  response.status(status).set('Retry-After', '5').json({ error });
}
