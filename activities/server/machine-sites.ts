/** The sites of this machine, from systemd, /proc and the servers' files. */
import { hasVaultApi } from '../../core/raft/programs.ts';
import type { ServerAccess } from '../../schemas/agent-config.ts';
import { directoryOf } from '../../storage/binding/fences/in-place.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { AgentContext } from '../agent-context.ts';
import { isLocked } from '../members/absence.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { Obstacle, uncheckable, type Warning } from '../preflight/findings.ts';
import { findServer, holderOf, type Server } from './find-server.ts';
import { requireKeyPairs } from './key-pairs.ts';
import { machineSupervision } from './machine-supervision.ts';
import { procText } from './processes.ts';
import { requireFiles, type Started } from './required-files.ts';
import { requireInUse, requireSameMember, sameMemberClaim } from './same-member.ts';
import { sealCheck } from './seal-check.ts';
import { configAt, configOf, type ServerConfig } from './server-config.ts';
import { serverOutputFile } from './server-output.ts';
import { unitOf } from './server-settings.ts';
import { examineSetting, requireAccepted, requireLasting } from './setting-checks.ts';
import type { Change, Dependent, NodeOnStorage, Site, SiteCheck, Sites } from './site.ts';
import { requireStartNotice } from './start-notice.ts';
import { requireCleanStop, signalsReceived } from './stop-signal.ts';
import { selectedStore } from './store-setting.ts';
import { clearStartLimit, startObstacle, startUnits, stoppedWith, type Unit } from './systemd.ts';
import { executableOf, isReplaced, passes, stopManner, unmetRequirements } from './unit-checks.ts';
import { processesIn, requireOwnUnit, type UnitContents } from './unit-processes.ts';
import { requireNeededUnits, requireQuietEnd } from './unit-relations.ts';
import { requireValid } from './validator.ts';

export function machineSites(context: AgentContext): Sites {
  return {
    find: (node) => find(context, node),
    startUnits,
    supervision: machineSupervision(context),
  };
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
    unit: unit?.name,
    isRunning: unit === null ? running !== null : unit.value('ActiveState') === 'active',
    stopManner: {
      ...(await stopManner(server, await wrappedSignals(server))),
      lacksJoin: lacksJoin(seen),
    },
    dependents: () => dependentsOf(server),
    checks: (change) => [
      ...processChecks(context, node, server),
      ...relationChecks(server),
      ...unitChecks({ ...seen, askVersion }, change),
      ...noticeChecks({ ...seen, askVersion }),
      ...configChecks(seen, change),
      ...(hasVaultApi(access?.kind) ? [sealCheck({ access, config, running })] : []),
    ],
    sameMember:
      access && ((copies) => memberCheck(context, { ...node, copies }, { ...server, access })),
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

/**
 * The signals that reach a server behind a wrapper; undefined if the server has no wrapper, or is
 * not found.
 */
async function wrappedSignals({ unit, program, running }: Server): Promise<number[] | undefined> {
  if (unit === null || running === null || unit.value('MainPID') === String(running.pid))
    return undefined;
  const processes = await processesIn(unit);
  return signalsReceived({ unit, program, serverPid: running.pid, processes });
}

function memberCheck(
  context: AgentContext,
  { uris, copies }: NodeOnStorage & { readonly copies: readonly InstanceUris[] },
  { access, running, unit }: Server & { readonly access: ServerAccess },
): SiteCheck {
  const measure = async (): Promise<string | Warning> => {
    const { families } = context;
    const present = directoryOf(families, uris);
    if (present === null || families.familyOf(uris).programLock?.(uris) === undefined)
      return uncheckable(`whether ${sameMemberClaim}: it does not open ${uris.log} itself`);
    await requireInUse(access, { raftDir: present, isLocked: () => isLocked(context, uris) });
    if (running === null)
      return uncheckable(`whether ${sameMemberClaim}: its process is not found`);
    const other = copies.map((one) => directoryOf(families, one)).find((path) => path !== present);
    return requireSameMember({ access, running, unit }, { present, other: other ?? undefined });
  };
  return { name: 'same member', claim: sameMemberClaim, measure };
}

function relationChecks({ unit }: Server): SiteCheck[] {
  if (unit === null || !unit.isActive) return [];
  const measure = async (): Promise<string> =>
    requireNeededUnits(unit, { stopped: (await stoppedWith(unit)).map(({ name }) => name) });
  return [
    {
      name: 'required units',
      claim: 'the units that its start requires can start',
      override: 'missing-unit',
      measure,
    },
    {
      name: 'unit actions',
      claim: 'the end of the unit triggers no action',
      override: 'reboots-machine',
      measure: async () => requireQuietEnd(unit),
    },
  ];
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
      isIdle: await isIdle(one),
      returns: unmet === undefined && unit.words('Wants', 'Requires').includes(one.name),
    });
  }
  return found.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

async function isIdle(unit: Unit): Promise<boolean> {
  const hasStop = unit.commands('ExecStop', 'ExecStopPost').length > 0;
  return unit.value('SubState') === 'exited' && !hasStop && (await processesIn(unit)).length === 0;
}

function noticeChecks(seen: Started): SiteCheck[] {
  const { unit, program } = seen;
  if (unit === null || program === null) return [];
  const claim = 'systemd counts the start as a success';
  const measure = () => requireStartNotice({ ...seen, unit });
  return [{ name: 'start confirmed', claim, override: 'unconfirmed-start', measure }];
}

function unitChecks(seen: Started, change: Change): SiteCheck[] {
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

function processChecks(context: AgentContext, node: NodeOnStorage, server: Server): SiteCheck[] {
  const { program, unit, running } = server;
  if (unit === null || !unit.isActive) return [];
  const read = async (): Promise<UnitContents | null> => {
    const processes = await processesIn(unit);
    // Only the open storage distinguishes an unknown program from the unit's other processes.
    const holder = program === null ? await holderOf(context, node, null) : undefined;
    const serverPid = [holder, running?.pid].find((one) =>
      processes.some(({ pid }) => pid === one),
    );
    return serverPid === undefined ? null : { unit, program, serverPid, processes };
  };
  let contents: ReturnType<typeof read> | undefined;
  const judging = (claim: string, judge: (found: UnitContents) => string | Warning) => ({
    claim,
    measure: async () => {
      const found = await (contents ??= read());
      return found === null
        ? uncheckable(`whether ${claim}: the server’s process is not found in ${unit.name}`)
        : judge(found);
    },
  });
  return [
    {
      name: 'other processes',
      override: 'process-manager',
      ...judging('the stop ends no other process', requireOwnUnit),
    },
    {
      name: 'server ends',
      override: 'unclean-stop',
      ...judging('the stop ends the server', (found) => requireCleanStop(found, server.stopHook)),
    },
  ];
}

function configChecks(seen: Seen, change: Change): SiteCheck[] {
  const { program, running, config } = seen;
  if (program === null || running === null || config === null) return [];
  const server = { ...seen, program, running, config };
  const valid: SiteCheck = {
    name: 'configuration valid',
    claim: 'the server accepts its configuration on disk',
    override: 'invalid-config',
    measure: async () => {
      if (config.paths.length === 0)
        return uncheckable('the server’s configuration: it is not found');
      const found = await requireValid(server);
      return (await requireKeyPairs(server)) ?? found;
    },
  };
  if (change !== 'setting' || config.paths.length === 0) return [valid];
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
