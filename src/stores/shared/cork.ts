/** Sends the requests of the same tick in shared packets. */
import { nextTick } from '../../base/time/next-tick.js';

/** The members of a writable stream of Node.js that `corkForNow` uses. */
export interface Corkable {
  readonly writableCorked: number;
  readonly writableLength: number;
  cork(): void;
  uncork(): void;
}

/** Once this many bytes are buffered, they are sent before the tick ends, so that the server can start on them. */
const packetSize = 4_096;

/**
 * Buffers all writes to the stream until the end of the tick. A client that writes each request by itself spends most
 * of its time on system calls.
 */
export function corkForNow(stream: Corkable): void {
  if (stream.writableCorked === 0) nextTick(() => stream.uncork());
  else if (stream.writableLength < packetSize) return;
  else stream.uncork();
  stream.cork();
}
