/** Finds the process that listens on a TCP port of this machine, from /proc. */
import { readdir, readFile, readlink } from 'node:fs/promises';

import { tcpSockets } from '../../storage/os/tcp-sockets.ts';

export interface PortHolder {
  readonly pid: number;
  /** The program and its arguments. */
  readonly command: readonly string[];
}

/** Null if no process listens, or if this user may not inspect the process. */
export async function portHolder(port: number): Promise<PortHolder | null> {
  const sockets = (await tcpSockets('listening')).filter(({ local }) => local.port === port);
  const links = new Set(sockets.map(({ link }) => link));
  if (links.size === 0) return null;
  for (const name of await readdir('/proc')) {
    if (!/^\d+$/.test(name) || !(await holdsAny(name, links))) continue;
    const command = await readFile(`/proc/${name}/cmdline`, 'utf8').catch(() => '');
    return { pid: Number(name), command: command.split('\0').filter((word) => word !== '') };
  }
  return null;
}

async function holdsAny(pid: string, links: ReadonlySet<string>): Promise<boolean> {
  const names = await readdir(`/proc/${pid}/fd`).catch(() => []);
  for (const name of names) {
    const target = await readlink(`/proc/${pid}/fd/${name}`).catch(() => '');
    if (links.has(target)) return true;
  }
  return false;
}
