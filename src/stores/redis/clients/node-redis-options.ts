/** Finds the options for a connection, which each kind of node-redis client keeps in another place. */
import { getDefaultHighWaterMark } from 'node:stream';

interface Options {
  readonly commandsQueueMaxLength?: number;
  readonly socket?: { readonly highWaterMark?: number; readonly writableHighWaterMark?: number };
}

interface Client {
  /** Only a client of a single server shows its options. */
  readonly options?: Options;
  /** The masters of a cluster. A master has a client once the cluster has connected to it. */
  readonly masters?: readonly { readonly client?: Client }[];
}

const optionsOfSentinels = new WeakMap<object, Options | undefined>();

function optionsOf(client: Client): Options | undefined {
  const { options, masters } = client;
  const shown = options ?? masters?.map((master) => master.client?.options).find(Boolean);
  return optionsOfSentinels.get(client) ?? shown;
}

/** A sentinel hides its options, but each request sees the client of the master. */
export function rememberOptions(sentinel: object, master: object): void {
  optionsOfSentinels.set(sentinel, optionsOf(master));
}

/** False for a sentinel before its first request, and for a cluster that has connected to no master yet. */
export const showsOptions = (client: object): boolean => optionsOf(client) !== undefined;

/** How many commands the client accepts at once. Infinity if it shows no limit, since that is the default. */
export function queueLimitOf(client: object): number {
  return Number(optionsOf(client)?.commandsQueueMaxLength) || Infinity;
}

/** After how many bytes the client stops writing to a connection, until the next turn of the event loop. */
export function bytesPerTurnOf(client: object): number {
  const { highWaterMark, writableHighWaterMark } = optionsOf(client)?.socket ?? {};
  return highWaterMark || writableHighWaterMark || getDefaultHighWaterMark(false);
}
