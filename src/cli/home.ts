/** The directory for locks if no store is named. */
import { accessSync, constants, existsSync, mkdirSync, statSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { shown } from '../base/errors/shown.js';
import { UnusableStore } from '../open/client.js';
import { listedUser } from '../open/user.js';
import { readProcessEnv } from './process/list.js';

/** The directory for locks, relative to the home directory. */
const subdirectory = '.local/state/dlock';

/** The variables of platforms on which each replica of a program has its own files. */
const platformVariables = [
  'KUBERNETES_SERVICE_HOST',
  'ECS_CONTAINER_METADATA_URI_V4', // Amazon ECS and Fargate
  'AWS_LAMBDA_FUNCTION_NAME',
  'K_SERVICE', // Google Cloud Run
  'CLOUD_RUN_JOB',
  'CLOUD_RUN_WORKER_POOL',
  'GAE_SERVICE', // Google App Engine
  'CONTAINER_APP_NAME', // Azure Container Apps
  'CONTAINER_APP_JOB_NAME',
  'WEBSITE_INSTANCE_ID', // Azure App Service
  'DYNO', // Heroku
  'FLY_MACHINE_ID',
  'RENDER_INSTANCE_ID',
  'RAILWAY_REPLICA_ID',
  'CF_INSTANCE_GUID', // Cloud Foundry
];

/** Kubernetes mounts a pod's service account below this directory, unless the pod opts out. */
const kubernetesSecrets = '/var/run/secrets/kubernetes.io';

/**
 * All runs of a user must find the same directory, whether in a shell, from cron or as a service. Otherwise they
 * would not exclude each other. So the directory depends neither on the environment (HOME, TMPDIR,
 * XDG_RUNTIME_DIR) nor on whether the home directory is usable at the moment. A user without a home directory,
 * as services often have, gets a directory in /tmp.
 *
 * @param listedHome the home directory from the system's list of users; undefined if the user is not listed.
 * @throws UnusableStore in a container that may have replicas, and if the user's home directory cannot be used.
 */
export function userDirectory(listedHome = listedUser()?.homedir): string {
  const user = process.getuid?.();
  const hasHome = listedHome && listedHome !== '/nonexistent';
  const directory = hasHome ? join(listedHome, subdirectory) : `/tmp/dlock-${user}`;
  refuseInReplica(directory);
  const problem = hasHome ? prepare(listedHome, user) : undefined;
  if (problem === undefined) return directory;
  throw new UnusableStore(`${problem}; name a place for the locks with --store or DLOCK_STORE`);
}

function refuseInReplica(directory: string): void {
  const variable = platformVariables.find((name) => process.env[name]);
  const evidence = variable ? `${variable} is set` : evidenceOutsideEnvironment();
  if (!evidence) return;
  const hint = variable ? '' : '. Under cron, set it in the crontab';
  throw new UnusableStore(
    `no store is named, and a lock in this container (${evidence}) would not exclude other replicas; set DLOCK_STORE to the URL of a server that they share, or to ${pathToFileURL(directory)} if the lock is only for this container${hint}`,
  );
}

/**
 * cron and sudo start their commands with a fresh environment, which lacks the platform's variables. The container's
 * first process still has them, but only root and its own user may read its environment.
 */
function evidenceOutsideEnvironment(): string | undefined {
  const variable = platformVariables.find((name) => readProcessEnv(1, name).some(Boolean));
  if (variable) return `${variable} is set in process 1`;
  return existsSync(kubernetesSecrets) ? `${kubernetesSecrets} exists` : undefined;
}

/** Creates the subdirectory if it does not exist. Returns why it cannot be used, or undefined if it can. */
function prepare(home: string, user = -1): string | undefined {
  if (!isAbsolute(home)) return `the home directory ${shown(home)} is not an absolute path`;
  try {
    const { uid } = statSync(home);
    if (user >= 0 && uid !== user) return `the home directory ${home} belongs to user ${uid}`;
    for (const path of ['.local', '.local/state', subdirectory]) createDirectory(join(home, path));
    accessSync(join(home, subdirectory), constants.R_OK | constants.W_OK | constants.X_OK);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/**
 * Creates a directory unless it exists, but not its parents: with `recursive`, `mkdirSync` of Node.js 26.0 never returns
 * if the parent exists and the system still says ENOENT, as below the mount point of an automounter.
 */
function createDirectory(path: string): void {
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
}
