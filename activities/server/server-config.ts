/** The configuration that a server would read at its next start. */
import { lstat, readdir, readFile, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { variableInUse, type Variables } from '../../core/raft/client-settings.ts';
import type { ProgramName } from '../../core/raft/programs.ts';
import { runsOpenBao, serverProcesses } from '../../core/raft/server-processes.ts';
import type { RunningProcess } from './find-server.ts';
import { environmentOf } from './processes.ts';
import { flagsOf } from './server-settings.ts';

export interface ConfigFile {
  readonly path: string;
  /** Null if it is missing, or the agent may not read it. */
  readonly text: string | null;
}

/** What only the server's process tells. */
export interface ConfigFlags {
  /** Its files and directories. */
  readonly paths: readonly string[];
  /** Consul's `-config-format`, with which it reads every file of a directory. */
  readonly format?: string | undefined;
}

export interface ServerConfig extends ConfigFlags {
  /** In the order in which the server reads them. */
  readonly files: readonly ConfigFile[];
}

/** @param variables by default, those of the process */
export async function configOf(
  program: ProgramName,
  { argv, cwd, pid }: Pick<RunningProcess, 'argv' | 'cwd'> & { readonly pid?: number },
  variables?: Variables,
): Promise<ServerConfig> {
  const flags = flagsOf(argv);
  const named = flags.flatMap(([name, path]) =>
    serverProcesses[program].configFlags.includes(name) ? path : [],
  );
  if (runsOpenBao(program, argv)) {
    const all = variables ?? (pid === undefined ? {} : await environmentOf(pid));
    // Its flags add to this list.
    const list = all[variableInUse('BAO_CONFIG_PATH', all)] ?? '';
    named.unshift(...list.split(',').flatMap((path) => path.trim() || []));
  }
  const paths = named.map((path) => resolve(cwd, path));
  return configAt(paths, new Map(flags).get('-config-format'));
}

export async function configAt(paths: readonly string[], format?: string): Promise<ServerConfig> {
  const files: ConfigFile[] = [];
  for (const given of paths) {
    const inside = (await readdir(given).catch(() => null))
      // The programs skip the lock files of editors.
      ?.filter((name) => format !== undefined || /^(?!\.#).*\.(hcl|json)$/.test(name))
      .map((name) => join(given, name));
    for (const path of inside?.toSorted() ?? [given]) {
      const found = await stat(path).catch(() => null);
      if (inside !== undefined && found?.isDirectory() === true) continue;
      const text = found?.isFile() === true ? await readFile(path, 'utf8').catch(() => null) : null;
      files.push({ path, text });
    }
  }
  return { paths, files, format };
}

export const allPaths = ({ paths, files }: ServerConfig): string[] => [
  ...new Set([...paths, ...files.map(({ path }) => path)]),
];

/** Says why a check cannot see all of the configuration; null if it can. */
export function unreadText(config: Pick<ServerConfig, 'files'> | null): string | null {
  if (config === null || config.files.length === 0) return 'its configuration is not found';
  const unread = config.files.filter(({ text }) => text === null).map(({ path }) => path);
  return unread.length === 0 ? null : `the agent cannot read ${unread.join(', ')}`;
}

/** By the time of the inode, because tools that restore a file also restore its own time. */
export async function changedSince(paths: readonly string[], sinceMs: number): Promise<string[]> {
  const changed = [];
  for (const path of paths) {
    const both = [await stat(path).catch(() => null), await lstat(path).catch(() => null)];
    if (both.some((found) => found !== null && found.ctimeMs > sinceMs)) changed.push(path);
  }
  return changed;
}
