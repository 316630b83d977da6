/** The user who runs this process. */
import { type UserInfo, userInfo } from 'node:os';
import { UnusableStore } from './client.js';

/**
 * Looks the user up in the system's list of users, independently of the environment. Undefined if the user is not
 * listed.
 *
 * @throws UnusableStore if the list cannot be read.
 */
export function listedUser(): UserInfo<string> | undefined {
  try {
    return userInfo();
  } catch (error) {
    const { info } = error as { info?: { code?: string } };
    if (info?.code === 'ENOENT') return undefined;
    throw new UnusableStore(`the list of users cannot be read: ${(error as Error).message}`);
  }
}
