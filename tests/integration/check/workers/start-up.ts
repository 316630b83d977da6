/** Checks a store over a client of its own, closes that client, and reports the codes. It must then end by itself. */
import { checkStore } from 'dlock-js/check';
import { connectStore } from '../../../support/connect.js';

const { store, close } = await connectStore(process.argv[2] ?? '');
const { findings } = await checkStore(store);
await close();
process.send?.(
  findings.map(({ code }) => code),
  () => process.disconnect?.(),
);
