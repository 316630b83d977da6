/** The stores of `openStore` come through an outage. `cases.ts` says how that is tested. */
import { testClients } from './cases.js';

testClients('opened');
