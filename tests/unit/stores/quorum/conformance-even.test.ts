/** QuorumStore passes the conformance suite with an even number of members. */
import { testQuorum } from './conformance.js';

testQuorum(4);
