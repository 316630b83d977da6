/** The versions of the Redis clients, each with the types of the latest. */
import * as ioredis6 from 'ioredis';
import * as ioredis5 from 'ioredis5';
import * as iovalkey from 'iovalkey';
import * as redis6 from 'redis';
import * as redis4 from 'redis4';
import * as redis5 from 'redis5';

export const nodeRedis5And6 = { 'node-redis 6': redis6, 'node-redis 5': redis5 as never };
export const allNodeRedis = { ...nodeRedis5And6, 'node-redis 4': redis4 as never };
export const allIoredis = {
  'ioredis 6': ioredis6,
  'ioredis 5': ioredis5 as never,
  iovalkey: iovalkey as never,
};
