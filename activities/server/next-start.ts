/** The command line, variables and files with which a running server would start again. */
import { basename } from 'node:path';

import type { Variables } from '../../core/raft/client-settings.ts';
import type { ProgramName } from '../../core/raft/programs.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import { commandsText, declaredDirectory, type RunningProcess } from './find-server.ts';
import type { Launch } from './member-settings.ts';
import { environmentOf } from './processes.ts';
import { allPaths, changedSince, configAt, configOf, unreadText } from './server-config.ts';
import type { Unit } from './systemd.ts';
import { environmentFiles, passes, unitFiles, unitVariables } from './unit-checks.ts';

export interface NextStart extends Launch {
  /** Whether any input of the next start has changed since the running server started. */
  readonly hasChanged: boolean;
  /** Why the agent cannot determine the whole next start; null if it can. */
  readonly doubt: string | null;
}

/**
 * Determines a running server's next start. Only a unit that runs the program directly shows the
 * next command line. Behind a wrapper or without a unit, the present command line is assumed.
 */
export async function nextStartOf(
  program: ProgramName,
  { running, unit }: { readonly running: RunningProcess; readonly unit: Unit | null },
): Promise<NextStart> {
  const { pid, startedMs } = running;
  const own = await environmentOf(pid);
  const ofUnit = unit === null ? {} : await unitVariables(unit);
  const unread = unit === null ? [] : await unreadFiles(environmentFiles(unit));
  const isEdited = unit !== null && (await changedSince(unitFiles(unit), startedMs)).length > 0;
  const isDirect = unit !== null && unread.length === 0 && (await runsDirectly(program, unit));
  // The process also has the variables of systemd itself, and those that a wrapper sets.
  let variables: Variables = { ...own, ...ofUnit };
  if (isDirect && isEdited) variables = ofUnit;
  else if (!isDirect && !isEdited) variables = { ...ofUnit, ...own };
  const declared = isDirect ? declaredWords(unit, variables) : running.argv;
  const argv = declared.join(' ') === running.argv.join(' ') ? running.argv : declared;
  const cwd = isDirect ? declaredDirectory(unit, running.cwd) : running.cwd;
  const config = await configOf(program, { argv, cwd }, variables);
  const isHidden = !isDirect && Object.keys(own).length === 0;
  const hasChanged =
    isEdited ||
    argv !== running.argv ||
    (await changedSince(allPaths(config), startedMs)).length > 0;
  const doubt =
    (config.paths.length === 0 ? null : unreadText(config)) ??
    (unread.length > 0 ? `the agent cannot read ${unread.join(', ')}` : null) ??
    (isHidden && serverProcesses[program].ownId ? 'the agent cannot read its environment' : null);
  return { argv, cwd, variables, files: config.files, hasChanged, doubt };
}

/**
 * Determines the next start of a server that may be down. Null unless its unit declares the whole
 * start.
 */
export async function declaredStart(program: ProgramName, unit: Unit): Promise<Launch | null> {
  if (!(await runsDirectly(program, unit))) return null;
  if ((await unreadFiles(environmentFiles(unit))).length > 0) return null;
  const variables = await unitVariables(unit);
  const [argv, cwd] = [declaredWords(unit, variables), declaredDirectory(unit)];
  const config = await configOf(program, { argv, cwd }, variables);
  return unreadText(config) === null ? { argv, cwd, variables, files: config.files } : null;
}

/** The words of a unit's `ExecStart`. systemd shows them without their quotes. */
export function declaredWords(unit: Unit, variables: Variables): string[] {
  const line = unit.commands('ExecStart')[0]?.line ?? '';
  const expanded = line.replaceAll(
    /\$\{(\w+)\}|(?<= )\$(\w+)(?= |$)/g,
    (_all, whole?: string, split?: string) =>
      whole === undefined
        ? (variables[split ?? ''] ?? '').replaceAll(/(?<=^|\s)(["'])(.*?)\1(?=\s|$)/g, '$2')
        : (variables[whole] ?? ''),
  );
  const [command = '', ...flags] = expanded.trim().split(/\s+(?=--?[a-z])/);
  return [
    ...command.split(/\s+/),
    ...flags.flatMap((flag) => /^([\w-]+)\s+([^]*)/.exec(flag)?.slice(1) ?? flag),
  ];
}

async function runsDirectly(program: ProgramName, unit: Unit): Promise<boolean> {
  const { path, line } = unit.commands('ExecStart')[0] ?? { path: '', line: '' };
  // A script may have the program's name, and `vault agent` may run the server.
  const isScript = (await commandsText(unit, 'ExecStart')).includes('\n');
  const { executable, subcommand } = serverProcesses[program];
  return executable.test(basename(path)) && line.split(' ')[1] === subcommand && !isScript;
}

async function unreadFiles(paths: readonly string[]): Promise<string[]> {
  const unread = [];
  for (const { path, text } of (await configAt(paths)).files)
    if (text === null && (await passes(path)) !== false) unread.push(path);
  return unread;
}
