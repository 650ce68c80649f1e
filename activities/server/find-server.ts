/**
 * Finds a replica's unit and process. The agent's configuration names neither, so they come from
 * its hooks and from the process that has the storage open. An unprivileged agent can read only
 * the command line of a server that has capabilities, so all else is optional.
 */
import { existsSync, type Stats } from 'node:fs';
import { readFile, readlink, stat } from 'node:fs/promises';
import { uptime } from 'node:os';
import { basename } from 'node:path';

import type { ProgramName } from '../../core/raft/programs.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { processStat } from '../../storage/os/process-info.ts';
import type { ReadingContext } from '../agent-context.ts';
import { hooksOf } from '../hooks/hook-step.ts';
import { serverAccessOf } from '../members/adapters/registry.ts';
import { processes, procText } from './processes.ts';
import { unitOf } from './server-settings.ts';
import type { NodeOnStorage } from './site.ts';
import { readUnits, type Unit } from './systemd.ts';

export interface RunningProcess {
  readonly pid: number;
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly startedMs: number;
}

export interface Server {
  readonly program: ProgramName | null;
  readonly unit: Unit | null;
  /** Null if it is down, hidden from the agent, or has another root directory. */
  readonly running: RunningProcess | null;
  /** The `stop` hook's command and script. */
  readonly stopHook: string;
  /** The same of the `start` and `probe` hooks. */
  readonly startHook?: string;
  /** What a `repoint` hook of `init` changes; null for any other hook. */
  readonly edited: { readonly path: string; readonly writesJson: boolean } | null;
}

/** USER_HZ, in which /proc counts, is 100 on every architecture that Node supports. */
const tickMs = 10;
export const longestScriptBytes = 256 * 1024;

export const statOf = (path: string): Promise<Stats | null> => stat(path).catch(() => null);

export const isSameFile = (a: Stats, b: Stats): boolean => a.dev === b.dev && a.ino === b.ino;

export async function findServer(context: ReadingContext, node: NodeOnStorage): Promise<Server> {
  const program = serverAccessOf(context.config, node.replica)?.kind ?? null;
  const { stop, repoint, start, probe } = hooksOf(context, node.replica);
  const hasSystemd = existsSync('/run/systemd/system');
  if (stop === 'none' || (program === null && !hasSystemd)) {
    return { program: null, unit: null, running: null, stopHook: '', edited: null };
  }
  const stopHook = await withScripts(stop.exec);
  let unit = hasSystemd ? await loadedUnit(unitNamedIn(stopHook)) : null;
  const pid = unit === null ? await holderOf(context, node, program) : await pidIn(unit, program);
  if (hasSystemd && unit === null && pid !== undefined) {
    const around = await loadedUnit(unitOf(await procText(pid, 'cgroup')));
    // Otherwise it is the unit of a supervisor or of the agent, which the hook does not stop.
    if (around?.value('MainPID') === String(pid)) unit = around;
  }
  const running = pid === undefined ? null : await runningProcess(pid, unit);
  const script = repoint === 'none' ? '' : await withScripts(repoint.exec);
  const startHook = await withScripts(
    [start, probe].flatMap((one) => (one === 'none' ? [] : one.exec)),
  );
  return { program, unit, running, stopHook, startHook, edited: editedBy(script) };
}

/** An operator may have corrected the script, so it decides, whichever release has written it. */
export function editedBy(script: string): Server['edited'] {
  const path = script.includes('write_setting()') ? variableOf(script, 'config') : undefined;
  const writesJson = /zz-quorumshift\.json|--config-format/.test(script);
  return path === undefined ? null : { path, writesJson };
}

export function unitNamedIn(stopHook: string): string | undefined {
  return (
    variableOf(stopHook, 'unit') ??
    /systemctl stop ['"]?(\w[\w@.:\\-]*)['"]?(?:[\s;]|$)/.exec(stopHook)?.[1]
  );
}

export async function runningProcess(
  pid: number,
  unit: Unit | null = null,
): Promise<RunningProcess | null> {
  const [found, root] = [await processStat(pid), await statOf(`/proc/${pid}/root`)];
  if (found === null || (root !== null && !isSameFile(root, await stat('/')))) return null;
  return {
    pid,
    argv: (await procText(pid, 'cmdline')).split('\0').slice(0, -1),
    cwd: await readlink(`/proc/${pid}/cwd`).catch(() => declaredDirectory(unit)),
    startedMs: startedMsOf(found),
  };
}

/** The working directory of a unit's start. */
export function declaredDirectory(unit: Unit | null, usual = '/'): string {
  return /\/.*/.exec(unit?.value('WorkingDirectory') ?? '')?.[0] ?? usual;
}

/** Both clocks are rounded down, so one more tick keeps this after the real start. */
export function startedMsOf({ startTicks }: { readonly startTicks: string }): number {
  return Date.now() - uptime() * 1000 + (Number(startTicks) + 1) * tickMs;
}

/** A command line, and the scripts that it names without their comments. */
export async function withScripts(words: readonly string[]): Promise<string> {
  const texts = [words.join(' ')];
  for (const path of words.filter((word) => word.startsWith('/'))) {
    const found = await statOf(path);
    if (found?.isFile() !== true || found.size > longestScriptBytes) continue;
    const text = await readFile(path, 'utf8').catch(() => '');
    if (text.startsWith('#!') || path.endsWith('.sh')) texts.push(text.replaceAll(/^\s*#.*/gm, ''));
  }
  return texts.join('\n');
}

/** The same for the commands of a unit. */
export async function commandsText(unit: Unit | null, ...properties: string[]): Promise<string> {
  const commands = unit?.commands(...properties) ?? [];
  return (await Promise.all(commands.map(({ line }) => withScripts(line.split(' '))))).join('\n');
}

/** The value of a shell variable, unless it is computed. */
export function variableOf(script: string, name: string): string | undefined {
  const word = new RegExp(String.raw`^${name}=((?:'[^']*'|"[^"$]*"|\\.|[^\s'"$\\])+)(?:\s|$)`, 'm');
  return word.exec(script)?.[1]?.replaceAll(/'([^']*)'|"([^"]*)"|\\(.)/g, '$1$2$3');
}

async function loadedUnit(name: string | undefined): Promise<Unit | null> {
  const [unit] = await readUnits(name === undefined ? [] : [name]);
  return unit === undefined || ['', 'not-found'].includes(unit.value('LoadState')) ? null : unit;
}

const runs = (program: ProgramName | null, path = '') =>
  program === null || serverProcesses[program].executable.test(basename(path));

/** The main process may be a wrapper that has not replaced itself with the server. */
async function pidIn(unit: Unit, program: ProgramName | null): Promise<number | undefined> {
  const main = Number(unit.value('MainPID')) || undefined;
  if (program === null || (main === undefined && !unit.isActive)) return main;
  const found = await serversIn(unit, program);
  return found.find((pid) => pid === main) ?? found[0] ?? main;
}

/** By their command lines. A process that the unit's stop has missed is still in it. */
export async function serversIn(unit: Unit, program: ProgramName): Promise<number[]> {
  const found = [];
  for (const { pid, argv } of await processes())
    if (runs(program, argv[0]) && isServing(program, argv) && (await isInUnit(pid, unit)))
      found.push(pid);
  return found;
}

/** The same executable is also the program's command line, and `vault agent` a wrapper. */
export function isServing(program: ProgramName, argv: readonly string[]): boolean {
  return argv[1] === serverProcesses[program].subcommand;
}

export async function isInUnit(pid: number, unit: Unit): Promise<boolean> {
  return `${unitOf(await procText(pid, 'cgroup'))}.service` === unit.name;
}

export async function holderOf(
  ...asked: Parameters<typeof holdersOf>
): Promise<number | undefined> {
  return (await holdersOf(...asked))[0];
}

export async function holdersOf(
  context: ReadingContext,
  { uris }: NodeOnStorage,
  program: ProgramName | null,
): Promise<number[]> {
  const paths = ownPaths(context.families, uris);
  const holders = await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true });
  const own = holders.filter(
    ({ pid, command }) => pid > 0 && pid !== process.pid && runs(program, command),
  );
  return [...new Set(own.map(({ pid }) => pid))];
}
