/** The sites of this machine, from systemd, /proc and the servers' files. */
import { hasVaultApi } from '../../core/raft/programs.ts';
import type { AgentContext } from '../agent-context.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { findServer, type Server } from './find-server.ts';
import { requireKeyPairs } from './key-pairs.ts';
import { procText } from './processes.ts';
import { sealCheck } from './seal-check.ts';
import { allPaths, changedSince, configAt, configOf, type ServerConfig } from './server-config.ts';
import { serverOutputFile } from './server-output.ts';
import { unitOf } from './server-settings.ts';
import { examineSetting, requireAccepted, requireLasting } from './setting-checks.ts';
import type { Change, Dependent, NodeOnStorage, Site, SiteCheck, Sites } from './site.ts';
import { selectedStore } from './store-setting.ts';
import { clearStartLimit, startObstacle, startUnits, stoppedWith } from './systemd.ts';
import {
  definitions,
  executableOf,
  isReplaced,
  passes,
  stopManner,
  unitFiles,
  unmetRequirements,
} from './unit-checks.ts';
import { loadedFiles, requireValid } from './validator.ts';

export function machineSites(context: AgentContext): Sites {
  return { find: (node) => find(context, node), startUnits };
}

async function find(context: AgentContext, node: NodeOnStorage): Promise<Site | null> {
  const server = await findServer(context, node);
  const { program, unit, running, edited } = server;
  if (program === null && unit === null) return null;
  const config = program && running && (await configOf(program, running));
  const executable = running && (await executableOf(running, unit));
  const outputFile = serverOutputFile(context.config.stateDir, node.replica);
  const seen = { ...server, config, executable, outputFile };
  const store = context.families.familyOf(node.uris).name === 'wal' ? 'wal' : 'boltdb';
  const access = serverAccessOf(context.config, node.replica) ?? undefined;
  const askVersion =
    access &&
    (async () => (await serverPrograms[access.kind].cluster(new ServerApi(access))).version);
  return {
    isRunning: unit === null ? running !== null : unit.value('ActiveState') === 'active',
    stopManner: { ...(await stopManner(server)), lacksJoin: lacksJoin(seen) },
    dependents: () => dependentsOf(server),
    checks: (change) => [
      ...unitChecks(seen, change),
      ...configChecks(seen, change),
      ...(hasVaultApi(access?.kind) ? [sealCheck({ access, config, running })] : []),
    ],
    settingProblem: async () =>
      program === null ? undefined : examineSetting({ ...server, program }, store, askVersion),
    editedStore: async () => {
      if (program === null || edited === null) return null;
      if ((await passes(edited.path)) === false) return 'no file';
      return selectedStore(program, (await configAt([edited.path])).files);
    },
    afterFailure: async (hook) => {
      if (unit !== null) await clearStartLimit(unit.name, { mayStop: hook === 'start' });
    },
  };
}

interface Seen extends Server {
  readonly config: ServerConfig | null;
  readonly executable: string | null;
  readonly outputFile: string;
}

function lacksJoin({ running, config }: Seen): boolean {
  if (running === null || config === null) return false;
  const joining = /^(?!\s*(#|\/\/)).*(retry_join|start_join|rejoin_after_leave|-(re)?join)\b/m;
  return [...running.argv, ...config.files.map(({ text }) => text)].every(
    (text) => text !== null && !joining.test(text),
  );
}

async function dependentsOf({ unit }: Server): Promise<Dependent[] | null> {
  if (unit === null) return null;
  const own = `${unitOf(await procText(process.pid, 'cgroup'))}.service`;
  const found = [];
  for (const one of await stoppedWith(unit)) {
    const [unmet] = await unmetRequirements(one);
    const obstacle = one.name === own ? 'it is the agent itself' : await startObstacle(one);
    found.push({
      name: one.name,
      obstacle: obstacle ?? (unmet === undefined ? null : `it lacks ${unmet}`),
    });
  }
  return found.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function unitChecks(seen: Seen, change: Change): SiteCheck[] {
  const { running, executable } = seen;
  const files: SiteCheck = {
    name: 'required files',
    claim: 'the files that a start requires are there',
    override: 'missing-file',
    measure: () => requireFiles(seen),
  };
  if (change === 'program' || running === null) return [files];
  const measure = async () => {
    if (executable === null) throw new Error('the agent may not inspect the process');
    if (!(await isReplaced(running, executable))) return executable;
    throw new Obstacle(
      `${executable} was replaced or removed since the server started, so a restart would also change its program`,
      'restart the servers on the new program first, one at a time',
    );
  };
  const claim = 'the executable is the one that runs';
  return [files, { name: 'same executable', claim, override: 'replaced-executable', measure }];
}

async function requireFiles({
  unit,
  running,
  config,
  executable,
}: Seen): Promise<string | Warning> {
  const isConfined = unit !== null && unit.words('RootDirectory', 'RootImage').length > 0;
  const read = [
    ...(await configAt(unit === null ? [] : definitions(unit))).files,
    ...(config?.files ?? []),
  ];
  const unseen = read.flatMap(({ path, text }) => (text === null && path !== '' ? path : []));
  if (isConfined) unseen.push(`the root directory of ${unit.name}`);
  const look: typeof passes = async (path, test) => {
    const found = await passes(path, test);
    // Any other value is optional, or not a path.
    if (found === null && /^[/%]/.test(path)) unseen.push(path);
    return found;
  };
  const missing = unit === null || isConfined ? [] : await unmetRequirements(unit, look);
  const named = config && running ? [...allPaths(config), ...loadedFiles(config, running)] : [];
  for (const path of named) {
    // A unit may have private mounts, and a start may fill the runtime directories again.
    if ((await passes(`/proc/${running?.pid}/root${path}`)) || (await look(path)) !== false)
      continue;
    (/^(\/var)?\/(run|dev)\//.test(path) ? unseen : missing).push(path);
  }
  if (missing.length > 0) {
    throw new Obstacle(
      `${unit?.name ?? 'the server'} would not start again, because it lacks ${missing.join(', ')}`,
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
  if (changed.length + unseen.length === 0) return 'none is missing or changed';
  if (changed.length === 0)
    return uncheckable(
      `the files that a start requires: the agent cannot examine ${[...new Set(unseen)].join(', ')}`,
    );
  return {
    warning: `${changed.join(', ')} changed since the server started, and the restart may apply that`,
    remedy: 'review the change, or try a restart of one server first',
  };
}

function configChecks(seen: Seen, change: Change): SiteCheck[] {
  const { program, running, config } = seen;
  if (program === null || running === null || config === null || config.paths.length === 0)
    return [];
  const server = { ...seen, program, running, config };
  const valid: SiteCheck = {
    name: 'configuration valid',
    claim: 'the server accepts its configuration on disk',
    override: 'invalid-config',
    measure: async () => {
      const found = await requireValid(server);
      return (await requireKeyPairs(server)) ?? found;
    },
  };
  if (change !== 'setting') return [valid];
  return [
    valid,
    {
      name: 'setting accepted',
      claim: 'the server accepts the setting of the log store',
      override: 'invalid-config',
      measure: () => requireAccepted(server, config),
    },
    {
      name: 'setting lasts',
      claim: 'the server reads the setting at its next start',
      override: 'rendered-config',
      measure: () => requireLasting(server, config),
    },
  ];
}
