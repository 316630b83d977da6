/** Finds the option `commandsQueueMaxLength`, which each kind of node-redis client keeps in another place. */

interface Client {
  /** Only a client of a single server shows its options. */
  readonly options?: { readonly commandsQueueMaxLength?: number };
  /** The masters of a cluster. A master has a client once the cluster has connected to it. */
  readonly masters?: readonly { readonly client?: Client }[];
}

const limitsOfSentinels = new WeakMap<object, number>();

/** How many commands the client accepts at once. Infinity if it shows no limit, since that is the default. */
export function queueLimitOf(client: object): number {
  const { options, masters }: Client = client;
  const shown = options ?? masters?.map((master) => master.client?.options).find(Boolean);
  return Number(shown?.commandsQueueMaxLength) || (limitsOfSentinels.get(client) ?? Infinity);
}

/** A sentinel hides its options, but each request sees the client of the master. */
export function rememberQueueLimit(sentinel: object, master: object): void {
  limitsOfSentinels.set(sentinel, queueLimitOf(master));
}
