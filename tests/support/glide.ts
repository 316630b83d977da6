/** Clients of Valkey GLIDE that can be disposed of. */
import { GlideClient, type GlideClientConfiguration, Logger } from '@valkey/valkey-glide';

// The client would also print every error that its requests report.
Logger.setLoggerConfig('off');

export type OpenGlideClient = GlideClient & AsyncDisposable;

/** @param url `redis://host:port`. */
export async function openGlide(
  url: string,
  configuration: Partial<GlideClientConfiguration> = {},
): Promise<OpenGlideClient> {
  const { hostname: host, port } = new URL(url);
  const addresses = [{ host, port: Number(port) }];
  // As long as ioredis waits. GLIDE's two seconds are too few for a busy machine.
  const defaults = { addresses, advancedConfiguration: { connectionTimeout: 10_000 } };
  const client = await GlideClient.createClient({ ...defaults, ...configuration });
  return Object.assign(client, { [Symbol.asyncDispose]: async () => client.close() });
}
