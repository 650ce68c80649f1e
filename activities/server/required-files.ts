/** Whether the files that a server's unit and configuration name are still there (SITE-3). */
import type { Version } from '../../core/raft/programs.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { commandsText, type Server } from './find-server.ts';
import { environmentOf } from './processes.ts';
import { allPaths, changedSince, configAt, type ServerConfig } from './server-config.ts';
import { writesTo } from './setting-checks.ts';
import { startFiles, type StartFile } from './start-files.ts';
import type { Unit } from './systemd.ts';
import { definitions, passes, unitFiles, unmetRequirements } from './unit-checks.ts';

export interface Started extends Pick<Server, 'program' | 'unit' | 'running'> {
  readonly config: ServerConfig | null;
  readonly executable: string | null;
  readonly askVersion?: (() => Promise<Version>) | undefined;
}

/** Where systemd makes the directories that a unit names, at each start. */
const unitDirectories = {
  StateDirectory: '/var/lib',
  LogsDirectory: '/var/log',
  CacheDirectory: '/var/cache',
  ConfigurationDirectory: '/etc',
};

/** @throws Obstacle */
export async function requireFiles(server: Started): Promise<string | Warning> {
  const { program, unit, running, config, executable } = server;
  const isConfined = unit !== null && unit.words('RootDirectory', 'RootImage').length > 0;
  const read = [
    ...(await configAt(unit === null ? [] : definitions(unit))).files,
    ...(config?.files ?? []),
  ];
  const unseen = read.flatMap(({ path, text }) => (text === null && path !== '' ? path : []));
  if (isConfined) unseen.push(`the root directory of ${unit.name}`);
  if (program !== null && config?.files.length === 0)
    unseen.push('the server’s configuration, which is not found');
  const look: typeof passes = async (path, test) => {
    const found = await passes(path, test);
    // Any other value is optional, or not a path.
    if (found === null && /^[/%]/.test(path)) unseen.push(path);
    return found;
  };
  const missing = unit === null || isConfined ? [] : await unmetRequirements(unit, look);
  const doubts: string[] = [];
  for (const file of await namedFiles(server)) {
    const { path, setting } = file;
    // A unit may have private mounts, and a start may fill the runtime directories again.
    if (await passes(`/proc/${running?.pid}/root${path}`)) continue;
    if ((await (file.isRequired ? look : passes)(path)) !== false) continue;
    if (/^(\/var)?\/(run|dev)\//.test(path)) unseen.push(path);
    else if (await isCertain(file, server)) missing.push(path);
    else
      doubts.push(
        `${path} (${setting.slice(setting.lastIndexOf('/') + 1) || 'its configuration'})`,
      );
  }
  if (missing.length > 0) {
    throw new Obstacle(
      `${unit?.name ?? 'the server'} would not start again, because it lacks ${listed(missing)}`,
      'restore that',
    );
  }
  if (running === null) {
    return unchecked(
      'whether the server would start: its process is not found',
      'validate its configuration yourself',
    );
  }
  const files = [
    ...(unit === null ? [] : unitFiles(unit)),
    ...(config?.files.map(({ path }) => path) ?? []),
  ];
  const lasting = files.filter(
    (path) => path !== executable && !/^\/run\/(?!systemd\/system\/)/.test(path),
  );
  const changed = await changedSince([...new Set(lasting)], running.startedMs);
  const warnings = [
    doubts.length > 0 && {
      warning: `the next start may need ${listed(doubts)}, which is missing`,
      remedy: 'restore that, or remove the setting',
    },
    changed.length > 0 && {
      warning: `${listed(changed)} changed since the server started, and the restart may apply that`,
      remedy: 'review the change, or try a restart of one server first',
    },
  ].filter((one) => one !== false);
  if (warnings.length > 0) {
    const all = (part: 'warning' | 'remedy') => warnings.map((one) => one[part]).join('; ');
    return { warning: all('warning'), remedy: all('remedy') };
  }
  return unseen.length === 0
    ? 'none is missing or changed'
    : uncheckable(`the files that a start requires: the agent cannot examine ${listed(unseen)}`);
}

const listed = (items: readonly string[]): string => [...new Set(items)].join(', ');

async function namedFiles({ program, running, config, askVersion }: Started): Promise<StartFile[]> {
  if (config === null || running === null) return [];
  const variables = await environmentOf(running.pid);
  const server = { ...running, program: program ?? undefined, files: config.files, variables };
  let named = startFiles(server);
  // Only the need for these depends on the version.
  if (named.some(({ isRequired }) => !isRequired))
    named = startFiles({ ...server, version: await askVersion?.().catch(() => null) });
  return [...allPaths(config).map((path) => ({ path, setting: '', isRequired: true })), ...named];
}

/** False if the next start may make this file, or may no longer ask for it. */
async function isCertain(file: StartFile, { unit, running }: Started): Promise<boolean> {
  if (!file.isRequired || unit === null) return file.isRequired;
  if (file.isFromEnvironment && (await changedSince(unitFiles(unit), running?.startedMs ?? 0))[0])
    return false;
  return !(await isMadeBy(unit, file.path));
}

async function isMadeBy(unit: Unit, path: string): Promise<boolean> {
  const commands = await commandsText(unit, 'ExecStartPre', 'ExecStart');
  const made = [
    ...Object.entries(unitDirectories).flatMap(([name, parent]) =>
      unit.words(name).map((word) => `${parent}/${word}`),
    ),
    ...(commands.match(/\b(mkdir|install -d) [^\n;&|]*/g) ?? []).flatMap((line) =>
      line.split(/[\s"']+/),
    ),
  ];
  return writesTo(commands, path) || made.some((one) => `${one}/`.startsWith(`${path}/`));
}
