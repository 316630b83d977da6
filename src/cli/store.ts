/** Opens the store that the user named, or the default one. */
import { within } from '../base/time-limit.js';
import type { StoreTarget } from '../open/backend.js';
import { directoryTarget } from '../open/backends/file.js';
import { memoryTarget } from '../open/backends/memory.js';
import { MissingClient, UnusableStore } from '../open/client.js';
import { UsageError } from '../open/errors.js';
import { loadStore } from '../open/load.js';
import type { ManagedStore } from '../open/managed-store.js';
import type { OpenStoreOptions } from '../open/options.js';
import { targetsOf } from '../open/store-url.js';
import type { StoreSettings } from './flags.js';
import { userDirectory } from './home.js';

export interface NamedStore {
  /** Says where the locks are, without any password. */
  readonly description: string;
  /** The passwords, to remove from messages. */
  readonly secrets: readonly string[];
  /** @throws UnusableStore; and UsageError, TypeError or RangeError if the store does not accept its options. */
  open(options?: OpenStoreOptions): Promise<ManagedStore>;
}

/** @throws UsageError, whose message contains no password, or UnusableStore if there is no directory for locks. */
export function storeNamedBy({ store, prefix, owner }: StoreSettings): NamedStore {
  if (store === undefined) {
    const directory = userDirectory();
    // Shown by `-v`, in case the user has forgotten to name a store that several machines share.
    const description = `no store is named; the lock is only for this machine, in ${directory}`;
    return {
      description,
      secrets: [],
      open: (options) => connect([directoryTarget(directory)], { prefix, owner, ...options }),
    };
  }
  const targets = targetsOf(store);
  if (targets.includes(memoryTarget)) {
    throw new UsageError('memory: would not exclude other runs; name a server or a directory');
  }
  const names = targets.map(({ name, skipped }) =>
    skipped.length > 0 ? `${name} (ignored parameters: ${skipped.join(', ')})` : name,
  );
  const majority = targets.length > 1 ? 'a majority of ' : '';
  const description = `the store is ${majority}${names.join(', ')}`;
  const secrets = targets.flatMap((target) => target.secrets ?? []);
  return {
    description,
    secrets,
    open: (options) => connect(targets, { prefix, owner, ...options }),
  };
}

/** Members of a quorum connect later, so one that is down does no harm. */
async function connect(targets: StoreTarget[], options: OpenStoreOptions): Promise<ManagedStore> {
  const store = await loadStore(targets, options).catch((error) => {
    if (!(error instanceof MissingClient)) throw error;
    const { client } = error;
    throw new UnusableStore(
      `it needs the package ${client}: npm install dlock-js ${client}, or npx -p dlock-js -p ${client} dlock ...`,
    );
  });
  await store.connect();
  return store;
}

/** How long dlock waits for its connections to close before it exits, in milliseconds. */
const goodbyeLimit = 250;

/** MySQL and MariaDB log each connection that ends without a goodbye. Never rejects. */
export async function sayGoodbye(store: ManagedStore | undefined): Promise<void> {
  if (store) await within(goodbyeLimit, 'not closed', store.close()).catch(() => {});
}
