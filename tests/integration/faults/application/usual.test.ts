/** The most used clients come through an outage. `cases.ts` says how that is tested. */
import { testClients } from './cases.js';

testClients('usual');
