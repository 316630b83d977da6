/** What the tests of `checkStore` share. */
import assert from 'node:assert/strict';
import type { LockStore } from 'dlock-js';
import { checkStore, type Finding, type StoreReport } from 'dlock-js/check';
import { type OpenStoreOptions, openStore } from 'dlock-js/open';
import { passOn, startProxy, type TcpProxy } from '../../support/proxy/proxy.js';

/** For each code, a pattern for the message. */
export type Expected = Record<string, RegExp>;

/**
 * Checks a store, and asserts that the report has exactly these codes.
 *
 * @param store a store, or the URL of one that is opened for this check.
 */
export async function assertFinds(
  store: LockStore | string,
  expected: Expected,
  options?: OpenStoreOptions,
): Promise<StoreReport> {
  await using opened = typeof store === 'string' ? await openStore(store, options) : undefined;
  const report = await checkStore(opened ?? (store as LockStore));
  const { ok, findings } = report;
  assertHas(findings, expected);
  assert.equal(ok, !findings.some(({ level }) => level === 'unsafe'));
  return report;
}

/** For an address with several servers, where the advice depends on which of them each connection reaches. */
export async function assertUnsafe(store: LockStore | string, expected: Expected): Promise<void> {
  await using opened = typeof store === 'string' ? await openStore(store) : undefined;
  const { ok, findings } = await checkStore(opened ?? (store as LockStore));
  assertHas(
    findings.filter(({ level }) => level === 'unsafe'),
    expected,
  );
  assert.equal(ok, false);
}

function assertHas(findings: readonly Finding[], expected: Expected): void {
  const codes = new Set(findings.map(({ code }) => code));
  const shown = JSON.stringify(findings, undefined, 2);
  assert.deepEqual([...codes].sort(), Object.keys(expected).sort(), shown);
  for (const [code, pattern] of Object.entries(expected)) {
    const messages = findings.flatMap((each) => (each.code === code ? each.message : []));
    assert.match(messages.join('\n'), pattern);
  }
}

/** One address that passes each new connection to the next of these servers. The list may change meanwhile. */
export function startBalancer(servers: readonly { readonly port: number }[]): Promise<TcpProxy> {
  let connections = 0;
  return startProxy(() => servers[connections++ % servers.length]?.port ?? 0);
}

/** A proxy that cuts the first connection over which a client sends this text. */
export function cutOnceAt({ port }: { readonly port: number }, text: string): Promise<TcpProxy> {
  let hasCut = false;
  return startProxy(port, (link) => {
    link.client.on('data', (bytes) => {
      if (hasCut || !bytes.includes(text)) return;
      hasCut = true;
      link.cut();
    });
    passOn(link);
  });
}

/** The same URL with another port. */
export function withPort(url: string, { port }: { readonly port: number }): string {
  return Object.assign(new URL(url), { port }).href;
}
