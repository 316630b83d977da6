/** Starts servers in containers of a Docker engine on this machine. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { homedir } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { OwnServer } from '../servers.js';
import type { ServerKind } from './kinds.js';
import { comesUp, onFreePort } from './ports.js';

/** @throws an Error with the reason if this server cannot run in a container. */
export async function prepareContainers(
  kind: ServerKind,
): Promise<(args: string[]) => Promise<OwnServer>> {
  await findEngine();
  // Importing testcontainers takes a while. Machines without Docker should not pay for it.
  const { getContainerRuntimeClient, ImageName } = await import('testcontainers');
  const docker = await getContainerRuntimeClient();
  const { host } = docker.info.containerRuntime;
  if (!/^(localhost|127\.0\.0\.1)$/.test(host)) throw new Error(`Docker is on ${host}, not here`);
  const image = ImageName.fromString(kind.image);
  try {
    await docker.image.pull(image);
    await docker.image.inspect(image); // an interrupted pull does not reject
  } catch (error) {
    throw new Error(`Docker cannot get ${kind.image}: ${(error as Error).message.trim()}`);
  }
  return (args) => startContainer(docker, kind, args);
}

/** Looks for an engine at DOCKER_HOST, or else at the same places as testcontainers. */
async function findEngine(): Promise<void> {
  const { DOCKER_HOST, XDG_RUNTIME_DIR } = process.env;
  const sockets = [
    '/var/run/docker.sock',
    `${XDG_RUNTIME_DIR ?? `/run/user/${process.getuid?.()}`}/docker.sock`,
    `${homedir()}/.docker/run/docker.sock`,
    `${homedir()}/.docker/desktop/docker.sock`,
  ];
  const engines = DOCKER_HOST ? [DOCKER_HOST] : sockets.map((path) => `unix://${path}`);
  if ((await Promise.all(engines.map(listens))).includes(true)) return;
  throw new Error(`no Docker engine listens at ${engines.join(', ')}`);
}

async function listens(engine: string): Promise<boolean> {
  const { hostname, port, pathname } = new URL(engine);
  const socket = hostname ? connect(Number(port), hostname) : connect(pathname);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(500) });
    return true;
  } catch {
    return false; // not there, not allowed, or too slow for the tests
  } finally {
    socket.destroy();
  }
}

async function startContainer(docker: ContainerRuntimeClient, kind: ServerKind, args: string[]) {
  return onFreePort(async (port): Promise<OwnServer> => {
    const name = `dlock-tests-${randomUUID()}`;
    const definition = (await define(kind, port, args)).withName(name);
    // A started container of testcontainers cannot be paused or killed, so these go to Docker directly.
    const container = docker.container.getById(name);
    const runs = async () => (await container.inspect()).State.Running;
    let removal: Promise<void> | undefined;
    const stop = () => {
      removal ??= container.remove({ force: true, v: true });
      return removal;
    };
    const kill = async () => void ((await runs()) && (await container.kill()));
    const untilUp = async (starting: Promise<unknown>) => {
      try {
        await starting;
        if (!(await comesUp(() => kind.isUp(port), runs))) throw new Error('no answer');
      } catch (error) {
        const output = await container.logs({ stdout: true, stderr: true });
        await stop();
        throw new Error(`${kind.image} ${args.join(' ')} does not come up: ${error}\n${output}`);
      }
    };
    await untilUp(definition.start());
    return {
      port,
      freeze: async () => void (await container.pause()),
      thaw: async () => void (await container.unpause()),
      kill,
      restart: async () => {
        await kill();
        await untilUp(container.start());
      },
      stop,
      [Symbol.asyncDispose]: stop,
    };
  });
}

async function define(kind: ServerKind, port: number, args: string[]) {
  const { GenericContainer, Wait } = await import('testcontainers');
  const { image, program, imageEnvironment, containerPort } = kind;
  class LoopbackContainer extends GenericContainer {
    protected override async beforeContainerCreated(): Promise<void> {
      // By default, Docker publishes on all interfaces, and on another port after a restart.
      const binding = { HostIp: '127.0.0.1', HostPort: `${port}` };
      this.hostConfig.PortBindings = { [`${containerPort}/tcp`]: [binding] };
      this.createOpts.Tty = true; // otherwise the logs come in a binary format
    }
  }
  const options = [...kind.arguments('0.0.0.0', containerPort), ...args];
  return new LoopbackContainer(image)
    .withCommand(imageEnvironment ? options : [program, ...options])
    .withEnvironment(imageEnvironment ?? {})
    .withExposedPorts(containerPort)
    .withWaitStrategy(Wait.forAll([])) // the caller waits, as it does after a restart
    .withAutoCleanup(false)
    .withLabels(reaperLabel());
}

let session: string | undefined;

/**
 * Labels the containers of this process. Its reaper removes them after this process has ended. (The reaper of
 * testcontainers would need another image, and access to the socket of the engine.)
 */
function reaperLabel(): Record<string, string> {
  if (session === undefined) {
    session = randomUUID();
    const file = fileURLToPath(new URL('reaper.ts', import.meta.url));
    const command = ['--import', import.meta.resolve('tsx'), file, session];
    const reaper = spawn(process.execPath, command, {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    reaper.unref();
    (reaper.stdin as Socket).unref();
  }
  return { 'dlock-tests': session };
}
