/** Gives tests the garbage collector, without a flag on the command line. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');

/** With any argument, even `undefined`, Node.js makes only a minor collection. */
export const collectGarbage = runInNewContext('gc') as () => void;
