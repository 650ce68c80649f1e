/** The processes of this machine, from /proc. Any of them may end while it is read. */
import { readdir, readFile, readlink } from 'node:fs/promises';

export function procText(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, 'utf8').catch(() => '');
}

/** Reads a process's environment. Empty if the agent may not read it. */
export async function environmentOf(pid: number): Promise<Record<string, string>> {
  const texts = (await procText(pid, 'environ')).split('\0').filter((text) => /^.+=/.test(text));
  return Object.fromEntries(texts.map((text) => text.split(/=(.*)/s, 2) as [string, string]));
}

export async function processes(): Promise<{ pid: number; argv: string[] }[]> {
  const found = [];
  for (const pid of (await readdir('/proc')).map(Number).filter(Number.isInteger))
    found.push({ pid, argv: (await procText(pid, 'cmdline')).split('\0').slice(0, -1) });
  return found;
}

export async function openPaths(pid: number): Promise<string[]> {
  const names = await readdir(`/proc/${pid}/fd`).catch(() => []);
  return Promise.all(names.map((name) => readlink(`/proc/${pid}/fd/${name}`).catch(() => '')));
}

/** The log of hashicorp/raft that the process has open, on BoltDB or on WAL. */
export async function openLog(pid: number): Promise<{ path: string; raftDir: string } | undefined> {
  const logs = (await openPaths(pid)).map((path) => /^(.+)\/(raft|wal\/wal-meta)\.db$/.exec(path));
  const [path, raftDir] = logs.find(Boolean) ?? [];
  return path === undefined || raftDir === undefined ? undefined : { path, raftDir };
}
