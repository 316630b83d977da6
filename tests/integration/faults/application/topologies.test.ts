/** The clients of Sentinel and of a cluster come through an outage. `cases.ts` says how that is tested. */
import { testClients } from './cases.js';

testClients('topologies');
