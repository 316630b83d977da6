/** Mutants of `acquireAll` and `lead`. The simulation must notice each. */
import type { Mutant } from './core.js';

export const severalMutants: readonly Mutant[] = [
  {
    name: 'acquireAll takes its locks in the order of the caller',
    file: 'api/all/index.ts',
    text: 'names: distinct.sort(), options',
    replacement: 'names: distinct, options',
  },
  {
    name: 'acquireAll takes a lock twice if it is named twice',
    file: 'api/all/index.ts',
    text: 'const distinct = [...new Set(names)];',
    replacement: 'const distinct = [...names];',
  },
  {
    name: 'acquireAll does not release the locks that it got before it failed',
    file: 'api/all/index.ts',
    text: '    tries.end(taken);\n',
    replacement: '',
  },
  {
    name: 'acquireAll returns although one of its locks was lost meanwhile',
    file: 'api/all/index.ts',
    text: '    for (const lease of taken) if (!lease.held) throw lostMeanwhile(lease);\n',
    replacement: '',
  },
  {
    name: 'acquireAll keeps the locks behind a refusal',
    file: 'waiting/group.ts',
    text: 'of this.#members) abandon(claim);',
    replacement: "of this.#members) if (claim.state === 'granted') claim.take(() => {});",
  },
  {
    name: 'acquireAll keeps its abort listener',
    file: 'api/all/index.ts',
    text: '    stopListening?.();\n',
    replacement: '',
  },
  {
    name: 'acquireAll waits for the full time at each lock',
    file: 'api/all/index.ts',
    text: 'const left = () => Math.max(0, Math.ceil(end - clock.monotonic()));',
    replacement: 'const left = () => wait;',
  },
  {
    name: 'an abort does not end the wait of acquireAll',
    file: 'api/all/index.ts',
    text: 'over.abort(signal.reason)',
    replacement: '{}',
  },
  {
    name: 'the signal of several leases reports only the loss of the first',
    file: 'api/all/leases.ts',
    text: 'const signals = this.#leases.map(({ signal }) => signal);',
    replacement: 'const signals = this.#leases.slice(0, 1).map(({ signal }) => signal);',
  },
  {
    name: 'the loss of one lease releases the others',
    file: 'api/all/leases.ts',
    text: '    this.#leases = leases;\n',
    replacement: `    this.#leases = leases;
    for (const { signal } of leases) signal.addEventListener('abort', () => void this.release());
`,
  },
  {
    name: 'the release of several leases releases only the first',
    file: 'api/all/leases.ts',
    text: 'const releases = this.#leases.map((lease) => lease.release(options));',
    replacement:
      'const releases = this.#leases.slice(0, 1).map((lease) => lease.release(options));',
  },
  {
    name: 'the release of several leases resolves to true if any of them was held',
    file: 'api/all/leases.ts',
    text: '.every((ours) => ours)',
    replacement: '.some((ours) => ours)',
  },
  {
    name: 'the disposal of several leases disposes of only the first',
    file: 'api/all/leases.ts',
    text: 'await Promise.all(this.#leases.map((lease) => lease[Symbol.asyncDispose]()));',
    replacement: 'await this.#leases[0]?.[Symbol.asyncDispose]();',
  },
  {
    name: 'a leader starts its next body before the last one has ended',
    file: 'api/lead.ts',
    text: 'const resigned = await runUnder(lease, () => serve(lease, body, pause));',
    replacement: `const over = new Promise<undefined>((end) => lease.signal.addEventListener("abort", () => end(undefined)));
      const resigned = await Promise.race([runUnder(lease, () => serve(lease, body, pause)), over]);`,
  },
  {
    name: 'a leader that has lost its lock gives up',
    file: 'api/lead.ts',
    text: 'if (!isLost) throw error;',
    replacement: 'throw error;',
  },
  {
    name: 'lead resolves to the value of a body that was told to end',
    file: 'api/lead.ts',
    text: 'return lease.signal.aborted ? undefined : { value };',
    replacement: 'return { value };',
  },
  {
    name: 'a leader gives up in an outage',
    file: 'api/lead.ts',
    text: 'if (!(error instanceof StoreError) || saysClosed(error)) throw error;',
    replacement: 'throw error;',
  },
  {
    name: 'an abort does not reach the body of a leader',
    file: 'api/lead.ts',
    text: 'const resolved = { ...read, recall: read.signal };',
    replacement: 'const resolved = read;',
  },
  {
    name: 'lead ignores the error of a body that was told to end',
    file: 'api/lead.ts',
    text: 'if (lease.signal.aborted && isEcho(error, lease)) return undefined;',
    replacement: 'if (lease.signal.aborted) return undefined;',
  },
  {
    name: 'lead rejects with an AbortError of a body that was told to end',
    file: 'api/lead.ts',
    text: "return each === signal.reason || isLoss || Object(each).name === 'AbortError';",
    replacement: 'return isLoss;',
  },
  {
    name: 'a leader that sleeps between two attempts ignores an abort',
    file: 'base/time/sleep.ts',
    text: '(signal) => signal && onAbort(signal, () => sleep.end())',
    replacement: '(signal) => signal && (() => {})',
  },
  {
    name: 'a leader that sleeps between two attempts leaves its abort listener',
    file: 'base/time/sleep.ts',
    text: '  for (const stopListening of listeners) stopListening?.();\n',
    replacement: '',
  },
];
