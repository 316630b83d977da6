/** All measures, by the names that the command line knows them by. */
import { burst } from './burst.js';
import { crowd } from './crowd.js';
import { cycle } from './cycle.js';
import { hotLock, overload } from './load.js';
import { loss } from './loss.js';
import { lostReply } from './lost-reply.js';
import type { Measure } from './measure.js';
import { schedules } from './schedules.js';
import { status } from './status.js';
import { turns } from './turns.js';

export const measures: { readonly [name: string]: Measure } = {
  cycle,
  'hot-lock': hotLock,
  overload,
  burst,
  crowd,
  turns,
  loss,
  'lost-reply': lostReply,
  schedules,
  status,
};
