/**
 * Runs a server that has no authentication in a network namespace of its own, where other users of
 * the machine cannot reach any of its ports. Temporal's SDK needs a TCP address, so this process
 * listens at the same ports outside, and hands in only the connections of its own user.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';

import { messageOf } from '../../core/errors.ts';
import { runTool } from '../../storage/os/run-command.ts';
import { tcpSockets } from '../../storage/os/tcp-sockets.ts';

const loopback = '127.0.0.1';

/** In a user namespace, root would lose its access to other users' files. */
const unshareArguments = [
  ...(process.geteuid?.() === 0 ? [] : ['--map-root-user']),
  '--net',
  'sh',
  '-c',
  'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$0" "$@"',
];

/** Why this user cannot have such a namespace; null if it is possible. */
export async function whyNoPrivateNetwork(): Promise<string | null> {
  // That list tells whose connection arrives.
  if (!existsSync('/proc/net/tcp')) return 'that needs Linux, with /proc';
  try {
    await runTool('unshare', [...unshareArguments, 'true']);
    return null;
  } catch (error) {
    return (error as { stderr?: string }).stderr?.trim() || messageOf(error);
  }
}

const relay = fileURLToPath(new URL('private-network-child.js', import.meta.url));

/** Like {@link spawnPrivately}, but in this machine's network, where every user can reach it. */
export function spawnTied(command: readonly string[], outputFd: number): ChildProcess {
  const child = spawn(process.execPath, [relay, ...command], {
    stdio: ['ignore', outputFd, outputFd, 'ipc'],
    detached: true,
  });
  return child.once('exit', () => endGroup(child));
}

/** @returns a process that ends with the server. The server ends with this process at the latest */
export async function spawnPrivately(
  command: readonly string[],
  { ports, outputFd }: { readonly ports: readonly number[]; readonly outputFd: number },
): Promise<ChildProcess> {
  const entrances = ports.map((port) =>
    createServer({ pauseOnConnect: true }, (socket) => {
      socket.on('error', () => socket.destroy());
      void isOwnUser(socket).then((isOwn) => {
        if (isOwn) child.send(port, socket, (error) => error && socket.destroy());
        else socket.destroy();
      });
    }).listen(port, loopback),
  );
  const close = (): void => entrances.forEach((entrance) => entrance.close());
  await Promise.all(entrances.map((entrance) => once(entrance, 'listening'))).catch(
    (error: unknown) => {
      close();
      throw error;
    },
  );
  const args = [...unshareArguments, process.execPath, relay, ...command];
  const child = spawn('unshare', args, {
    stdio: ['ignore', outputFd, outputFd, 'ipc'],
    detached: true,
  });
  child.once('exit', () => {
    close();
    endGroup(child);
  });
  return child;
}

/**
 * Returns whether the connection's other end is an established socket of this process's user. A
 * socket that its process has closed is no longer established, and would show as root's.
 */
async function isOwnUser({ localPort, remoteAddress, remotePort }: Socket): Promise<boolean> {
  return (await tcpSockets('established')).some(
    ({ local, remote, uid }) =>
      local.host === remoteAddress &&
      local.port === remotePort &&
      remote.host === loopback &&
      remote.port === localPort &&
      uid === process.geteuid?.(),
  );
}

/**
 * Kills the process group of a relay that a signal has ended, because such a relay has left its
 * server running.
 */
function endGroup({ pid, signalCode }: ChildProcess): void {
  try {
    if (pid !== undefined && signalCode !== null) process.kill(-pid, 'SIGKILL');
  } catch {
    // The server has ended too.
  }
}
