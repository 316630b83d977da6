/** Simulates a machine of AWS Lambda: calls the handler for each message, and replies with the result or the error. */
import { handler } from '../aws-lambda.js';

process.on('message', async ({ time, limit }: { time: string; limit: number }) => {
  const end = performance.now() + limit;
  const context = { getRemainingTimeInMillis: () => Math.round(end - performance.now()) };
  const answer = await handler({ time }, context).catch(String);
  process.send?.(answer);
});
process.send?.('ready');
