/** A proxy that records the requests of any protocol, and can hold back their replies. */
import { counter, type Framing } from './counting.js';
import { type Link, passOn, startProxy, type TcpProxy } from './proxy.js';

export interface RecordingProxy extends TcpProxy {
  /** The bytes of each request, as Latin-1. A test may empty this array. */
  readonly requests: string[];
  /** Whether the server has sent something on each connection since its last recorded request. */
  isAnswered(): boolean;
  /** Holds back the replies to further recorded requests, until the result is disposed. */
  holdReplies(): Disposable;
}

/** @param ignored matches the requests that are forwarded without a record. */
export async function startRecordingProxy(
  target: number,
  framing: Framing,
  ignored?: RegExp,
): Promise<RecordingProxy> {
  const requests: string[] = [];
  const unanswered = new Set<Link>();
  let held: Link[] | undefined;
  const proxy = await startProxy(target, (link) => {
    const record = (bytes: Buffer) => {
      const request = bytes.toString('latin1');
      if (ignored?.test(request)) return;
      requests.push(request);
      unanswered.add(link);
      if (!held) return;
      held.push(link);
      link.client.cork();
    };
    link.client.on('data', counter(framing, record));
    for (const event of ['data', 'close']) link.server.on(event, () => unanswered.delete(link));
    passOn(link);
  });
  return {
    ...proxy,
    requests,
    isAnswered: () => unanswered.size === 0,
    holdReplies() {
      held = [];
      return {
        [Symbol.dispose]() {
          for (const { client } of held ?? []) client.uncork();
          held = undefined;
        },
      };
    },
  };
}
