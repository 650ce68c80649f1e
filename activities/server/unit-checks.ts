/** Whether a unit would start the same program again, and how it stops it (SITE-3, SITE-5). */
import type { Stats } from 'node:fs';
import { lstat, readdir, readFile, readlink, stat } from 'node:fs/promises';
import { constants } from 'node:os';
import { basename } from 'node:path';

import { isErrno } from '../../storage/files/durable-files.ts';
import type { StopManner } from '../members/adapters/server-program.ts';
import {
  commandsText,
  isSameFile,
  statOf,
  type RunningProcess,
  type Server,
} from './find-server.ts';
import type { Unit } from './systemd.ts';

type FileTest = (found: Stats, path: string) => boolean | Promise<boolean>;

const isExecutable: FileTest = (found) => found.isFile() && (found.mode & 0o111) !== 0;

/** The file test of each condition, by the name after `Condition` or `Assert` (systemd.unit(5)). */
const conditions: Readonly<Record<string, FileTest>> = {
  PathExists: () => true,
  PathIsMountPoint: (found) => found.isDirectory() || found.isFile(),
  PathIsDirectory: (found) => found.isDirectory(),
  DirectoryNotEmpty: async (_found, path) => (await readdir(path)).length > 0,
  FileNotEmpty: (found) => found.isFile() && found.size > 0,
  FileIsExecutable: isExecutable,
};

/**
 * Tests a path. Returns null if the agent cannot tell, as for a path with a specifier or a
 * wildcard.
 */
export async function passes(path: string, test: FileTest = () => true): Promise<boolean | null> {
  if (!/^\/[^%*?[]*$/.test(path)) return null;
  try {
    return await test(await stat(path), path);
  } catch (error) {
    return isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR') ? false : null;
  }
}

export const definitions = (unit: Unit): string[] => [
  ...unit.values('FragmentPath'),
  ...unit.words('DropInPaths'),
];

export const environmentFiles = (unit: Unit): string[] =>
  unit.values('EnvironmentFiles').map((text) => text.replace(/ \(\S+\)$/, ''));

/** The files whose change takes effect at the next start. */
export function unitFiles(unit: Unit): string[] {
  const programs = unit.commands('ExecStartPre', 'ExecStart').map(({ path }) => path);
  return [...definitions(unit), ...environmentFiles(unit), ...programs];
}

/** The variables that the unit would give its next start. */
export async function unitVariables(unit: Unit): Promise<Record<string, string>> {
  const lines = unit.words('Environment');
  for (const path of environmentFiles(unit))
    lines.push(
      ...(await readFile(path, 'utf8').catch(() => '')).replaceAll('\\\n', '').split('\n'),
    );
  return Object.fromEntries(
    lines.flatMap((line) => {
      const [, name, , value = ''] = /^\s*(\w+)\s*=\s*(["']?)(.*?)\2\s*$/.exec(line) ?? [];
      return name === undefined ? [] : [[name, value]];
    }),
  );
}

/** Whether the unit sees files at other paths than the machine does, or with other rights. */
export function hasOwnMounts(unit: Unit | null | undefined): boolean {
  const mounts = ['BindPaths', 'BindReadOnlyPaths', 'TemporaryFileSystem', 'MountImages'];
  return unit?.value('DynamicUser') === 'yes' || (unit?.words(...mounts) ?? []).length > 0;
}

/**
 * The settings of the unit that would keep it from starting, each with its path.
 * @param look tests each path
 */
export async function unmetRequirements(
  unit: Unit,
  look: typeof passes = passes,
): Promise<string[]> {
  // `systemctl show` prints neither conditions nor credentials.
  const texts = definitions(unit).map((path) => readFile(path, 'utf8').catch(() => ''));
  const text = (await Promise.all(texts)).join('\n');
  const unmet = [
    ...(await unmetConditions(text, 'Condition', look)),
    ...(await unmetConditions(text, 'Assert', look)),
  ];
  const require = async (name: string, paths: readonly string[], test?: FileTest) => {
    for (const path of paths) if ((await look(path, test)) === false) unmet.push(`${name}=${path}`);
  };
  const environment = unit.values('EnvironmentFiles');
  await require('EnvironmentFile', environment.flatMap(
    (line) => /^(.*) \(ignore_errors=no\)$/.exec(line)?.[1] ?? [],
  ));
  await require('LoadCredential', assignments(text, 'LoadCredential').map(({ value }) =>
    value.replace(/^.*?:/, ''),
  ));
  await require('WorkingDirectory', unit.values('WorkingDirectory'));
  for (const name of ['ReadWritePaths', 'ReadOnlyPaths', 'BindPaths', 'BindReadOnlyPaths']) {
    await require(name, unit.words(name).map((word) => word.replace(/:.*/, '')));
  }
  for (const name of ['ExecCondition', 'ExecStartPre', 'ExecStart', 'ExecStartPost']) {
    await require(name, unit
      .commands(name)
      .flatMap(({ path, mayFail }) => (mayFail ? [] : path)), isExecutable);
  }
  return unmet;
}

/**
 * Returns a unit file's assignments with this prefix. An empty assignment discards those before it.
 */
function assignments(text: string, prefix: string): { name: string; value: string }[] {
  const lines = text.matchAll(new RegExp(String.raw`^[ \t]*${prefix}(\w*)[ \t]*=(.*)`, 'gm'));
  const all = [...lines].map(([, name = '', value = '']) => ({ name, value: value.trim() }));
  return all.slice(all.findLastIndex(({ value }) => value === '') + 1);
}

/**
 * Returns the conditions that are not met. `!` negates a condition, and of the conditions with `|`,
 * only one must hold.
 */
async function unmetConditions(text: string, kind: string, look: typeof passes): Promise<string[]> {
  const judged = [];
  for (const { name, value } of assignments(text, kind)) {
    const [, either, not, path = ''] = /^(\|)?\s*(!)?\s*(.*)/.exec(value) ?? [];
    const holds = name in conditions ? await look(path, conditions[name]) : null;
    judged.push({ line: `${kind}${name}=${value}`, either, isUnmet: holds === (not === '!') });
  }
  const hasOne = judged.some(({ either, isUnmet }) => either && !isUnmet);
  return judged
    .filter(({ either, isUnmet }) => isUnmet && !(either && hasOne))
    .map(({ line }) => line);
}

/** The path from which the next start would run the program; null if it is unknown. */
export async function executableOf(
  { pid, argv: [called = ''] }: RunningProcess,
  unit: Unit | null,
): Promise<string | null> {
  const declared = unit?.commands('ExecStart')[0]?.path ?? '';
  // A wrapper may have the program's name.
  const isDirect =
    basename(declared) === basename(called) &&
    !(await commandsText(unit, 'ExecStart')).includes('\n');
  const mapped = await readlink(`/proc/${pid}/exe`).catch(() => '');
  const paths = [isDirect ? declared : '', called, mapped.replace(/ \(deleted\)$/, '')];
  return paths.find((path) => path.startsWith('/')) ?? null;
}

export async function isReplaced(
  { pid, startedMs }: RunningProcess,
  path: string,
): Promise<boolean> {
  const [mapped, found] = [await statOf(`/proc/${pid}/exe`), await statOf(path)];
  if (found === null && (await passes(path)) === false) return true;
  if (found === null) throw new Error(`the agent may not inspect ${path}`);
  if (mapped !== null) return !isSameFile(mapped, found);
  // The agent may not inspect the process, so only the age of the file or its link shows a
  // replacement.
  return [found, await lstat(path)].some((one) => (one.birthtimeMs || one.ctimeMs) > startedMs);
}

/** @param received the signals that reach the server, if they are not simply the unit's */
export async function stopManner(
  { unit, stopHook, startHook = '' }: Pick<Server, 'unit' | 'stopHook' | 'startHook'>,
  received?: readonly number[],
): Promise<StopManner> {
  const ofUnit = await commandsText(unit, 'ExecStop', 'ExecStopPost');
  // Only the matched word is reported, because a command line may hold a token.
  const leaving =
    /(?:(?:consul|\$\{?\w+\}?)["']? +|\/agent\/)(leave)\b|\b(force-leave|remove-peer)\b/;
  const stops = [
    [ofUnit, `the ExecStop of ${unit?.name}`],
    [stopHook, 'the stop hook'],
  ];
  const [, drainer] =
    stops.find(([text = '']) => /node[ -]drain\b[^\n;&|]*-enable/.test(text)) ?? [];
  const undoing = /node[ -](drain\b[^\n;&|]*-disable|eligibility\b[^\n;&|]*-enable)/;
  const drain = {
    ...(drainer !== undefined && { drainedBy: `${drainer} runs "node drain"` }),
    ...(undoing.test(`${await commandsText(unit, 'ExecStart', 'ExecStartPost')}\n${startHook}`) && {
      undoesDrain: true,
    }),
  };
  const [command = null] = stops.flatMap(([text = '', by]) => {
    const [, leave, word = leave] = leaving.exec(text) ?? [];
    return word === undefined ? [] : `${by} runs "${word}"`;
  });
  // A wrapper may pass the unit's signal on as a different signal.
  const senders = `${ofUnit}\n${await commandsText(unit, 'ExecStart')}`;
  const sent = [
    ...senders.matchAll(/kill(?:all)? +(?:(?:-s |--signal[ =]|-)(?:SIG)?([A-Z\d]+))?/g),
  ];
  const ofStop = received?.map(String) ?? [unit?.value('KillSignal')];
  const used = [...ofStop, ...sent.map(([, signal = 'TERM']) => signal)];
  const isSent = (name: 'INT' | 'TERM') =>
    unit === null || used.includes(name) || used.includes(String(constants.signals[`SIG${name}`]));
  return { command, interrupts: isSent('INT'), terminates: isSent('TERM'), ...drain };
}
