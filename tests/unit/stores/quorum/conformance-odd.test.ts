/** QuorumStore passes the conformance suite with an odd number of members. */
import { testQuorum } from './conformance.js';

testQuorum(3);
