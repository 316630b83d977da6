/** The other clients come through an outage. `cases.ts` says how that is tested. */
import { testClients } from './cases.js';

testClients('other');
