/** Checks everything before anything changes, and reports all findings at once (ROLL-2). */
import { hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { stopEstimateMs } from '../../core/migration/downtime-estimate.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import {
  requireFenceable,
  requireNoLink,
  requireNoMountPoints,
  requireSeparate,
} from '../../storage/binding/fences/fence-obstacles.ts';
import { isReusable } from '../../storage/binding/fences/guarded-directory.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { probeExchange } from '../../storage/binding/fences/probe-exchange.ts';
import { checkCarried, existingParent } from '../../storage/binding/locations/access-checks.ts';
import { instanceAccess } from '../../storage/binding/locations/instance-access.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import { ownerProblem } from '../../storage/files/node-file-access.ts';
import { SparingReads } from '../../storage/files/sparing-reads.ts';
import { openNamed } from '../../storage/uris/open-checked-family.ts';
import { requireUnambiguous, spacedTwin } from '../../storage/uris/spaced-paths.ts';
import { checkAddressee, checkRoots, type AgentContext } from '../agent-context.ts';
import type { PreflightAnswer, PreflightScope } from '../contract.ts';
import { hooksOf } from '../hooks/hook-step.ts';
import { checkSourceRoom } from '../space/source-room.ts';
import { requireRelease } from '../steps/live/host-release.ts';
import {
  modeOf,
  requireHostedSnapshots,
  requireServed,
  servedSource,
} from '../steps/live/storage-host-calls.ts';
import { checkVaultDb, reportCompaction } from './compaction-checks.ts';
import { forecastWorkMs } from './compaction-forecast.ts';
import { withCpuMs } from './cpu-time.ts';
import { checkFamilies } from './family-checks.ts';
import { gatherFindings, type Check } from './findings.ts';
import { checkSpace } from './free-space.ts';
import { checkHooks, checkSchemes, hooksOfMode, runHookChecks } from './hook-checks.ts';
import { ownerAfterwards, snapshotsChangeDisk } from './owner-afterwards.ts';
import { checkPrimary, checkRecord, type PreflightRequest } from './record-checks.ts';
import { checkReplacement } from './replacement-checks.ts';
import { checkLockedState, checkLogEnd } from './running-checks.ts';
import { checkServer } from './server-checks.ts';
import { checkSite } from './site-checks.ts';
import { checkExternalSnapshot, checkSnapshotTree } from './snapshot-checks.ts';
import { checkSourceDirectory } from './source-directory.ts';
import { checkAndMeasure, limitedAt } from './state-checks.ts';
import { fileBytes, runningEntries } from './state-size.ts';
import { sharedPaths } from '../../storage/binding/fences/in-place.ts';
import { checkInPlace, usedBytes } from './in-place-checks.ts';
import { survey } from './survey.ts';
import { checkTimeFormat } from './time-format-check.ts';
import { checkTrailingLog, logEnd } from './trailing-log-check.ts';
import { checkUncheckedGroup } from './unchecked-group.ts';

export async function preflight(
  agent: AgentContext,
  request: PreflightRequest & PreflightScope,
): Promise<PreflightAnswer> {
  checkAddressee(agent, request);
  const reads = new SparingReads(agent.files);
  const context = { ...agent, files: reads.files };
  const plan = () => checkMigration(context, request, reads);
  if (request.survey === undefined) return plan();
  return survey(context, request.input, request.survey === 'checks' ? plan : null);
}

async function checkMigration(
  context: AgentContext,
  request: PreflightRequest & PreflightScope,
  reads: SparingReads,
): Promise<PreflightAnswer> {
  const { input } = request;
  const { files, families } = context;
  const mode = await modeOf(context, input);
  const nothing = { entries: '0', bytes: 0, mode };
  const { findings, check } = gatherFindings();
  const isCompaction = input.policy.compact === true;
  await checkHooks(context, { replica: input.replica, mode, isCompaction }, check);
  if (!(await checkFamilies(context, { input, mode }, check))) return { findings, ...nothing };
  // A preflight needs no signed order, so commands get only URIs that have passed the checks.
  const checkNode = async () => {
    const hooks = hooksOfMode[mode];
    await runHookChecks(context, { ...input, direction: 'forward', hooks }, check);
    const site = mode === 'live' ? null : await checkSite(context, request, check);
    await checkServer(context, { ...request, manner: site?.stopManner }, check);
    if (mode !== 'live') await checkUncheckedGroup(context, request, check);
  };
  if (mode === 'binary') {
    const size = await checkReplacement(context, request, check);
    if (findings.every(({ ok }) => ok)) await checkNode();
    return { findings, mode, ...size };
  }
  // A storage host of an earlier release could not read a record that has this setting.
  if (mode === 'live' && input.policy.rescueAfterSeconds !== undefined) {
    await check('rescue', 'only for a node that is stopped', async () => {
      throw new Error('the migration is live: remove "rescueAfterSeconds" from the policy');
    });
  }
  if (mode === 'stopped') await checkSchemes(context, input, check);
  const known = await check('paths allowed', `under ${context.config.roots.join(', ')}`, () =>
    checkRoots(context, [input.source, input.target]).then(() => 'all are'),
  );
  if (!known) return { findings, ...nothing };
  const durable = await check('places durable', 'storage that survives a process’s exit', () =>
    requirePlaces(context, input),
  );
  if (!durable) return { findings, ...nothing };
  if (!(await checkPrimary(context, request, check))) return { findings, ...nothing };
  await checkNode();
  for (const uris of [input.source, input.target]) await checkSpelling(context, uris, check);
  const shared = sharedPaths(families, input);
  if (shared !== null && !(await checkInPlace(context, { input, mode, shared }, check))) {
    return { findings, ...nothing };
  }
  const sources = shared?.paths ?? ownPaths(families, input.source);
  const targets = shared === null ? ownPaths(families, input.target) : [];
  const stored = mode === 'live' ? ownPaths(families, await servedSource(context, input)) : sources;
  await check('places separate', 'none inside another, no links, no mount points', async () => {
    const named = [input.source, input.target].flatMap((uris) => ownPaths(families, uris));
    for (const path of named) await requireNoLink(files, path);
    await requireSeparate(files, [...sources, ...targets]);
    for (const path of stored) await requireFenceable(files, path);
    await requireNoMountPoints(named);
    return `${sources.length + targets.length} places`;
  });
  // The following checks write beside the source.
  if (!(await checkSourceRoom(context, { ...request, mode }, check)))
    return { findings, ...nothing };
  await check('atomic exchange', 'renameat2 RENAME_EXCHANGE works', async () => {
    const parents = new Set(
      await Promise.all([...sources, ...targets].map((path) => existingParent(files, path))),
    );
    for (const parent of parents) await probeExchange(files, parent);
    return `${parents.size} directories`;
  });
  await check('target empty', 'an empty or missing directory', async () => {
    const family = families.familyOf(input.target);
    const problem = family.targetProblem?.(input.target) ?? null;
    if (problem === null && shared !== null) return 'it is staged in a new directory';
    const isGuarded =
      problem === null &&
      targets.length === 1 &&
      (await isReusable(files, targets[0] ?? '', replicaText(input.replica)));
    if (isGuarded) return 'it holds only the guards of an earlier migration';
    const found = problem ?? (await family.occupied(input.target, { files }));
    if (found !== null) throw new Error(found);
    await requireOwnFences(context, input, targets);
    return 'empty';
  });
  await checkRecord(context, request, check);
  await checkAcls(context, input, check);
  await checkSnapshotTree(context, input, check);
  await checkTimeFormat(context, { ...input, mode }, check);
  if (mode === 'live') {
    let entries = 0n;
    const limit = 'it serves the replica, which has no mirror';
    const serves = await check('storage host', limit, async () => {
      const status = await requireServed(context, input);
      requireRelease(status);
      const { primary, firstIndex, lastIndex, withProcess } = status;
      entries = withProcess
        ? await runningEntries(context, input.source)
        : lastIndex - firstIndex + 1n;
      if (withProcess) return 'its process owns it, and hands it over when the migration starts';
      return `${primary?.family}, entries ${firstIndex}..${lastIndex}`;
    });
    if (serves) {
      await check('snapshots in the host', 'every snapshot that its log depends on', () =>
        requireHostedSnapshots(context, input),
      );
      await checkSourceDirectory(context, input, check);
      await check('after the migration', 'its process can open the target', async () =>
        ownerAfterwards(await requireServed(context, input), families.familyOf(input.target), {
          changesDisk: await snapshotsChangeDisk(context, input),
        }),
      );
    }
    const bytes = serves ? await fileBytes(files, stored) : 0;
    await checkSpace(context, { ...request, bytes, check });
    return { findings, mode, entries: String(entries), bytes };
  }
  await check('owner kept', 'the target can belong to the user of the source', async () => {
    const access = await instanceAccess(context, input.source);
    const problem = access && ownerProblem(access);
    if (problem !== null) throw new Error(problem);
    return access === null ? 'nothing is there' : `user ${access.uid}, group ${access.gid}`;
  });
  await check(
    'may look for open files',
    'of every process, or confirmed by the kernel',
    async () => {
      const { mayNotLook } = context.config;
      const holders = await context.findHolders(sources, { mayNotLook, inUse: true });
      return `${holders.length} files are open now (the stop hook must close them)`;
    },
  );
  await checkExternalSnapshot(context, input, check);
  await checkLogEnd(context, input, check);
  const size = await measureSource(context, { request, reads }, check);
  return { findings, ...nothing, ...size };
}

/** Reads all live data of a replica that will be stopped. Null if it is unreadable. */
async function measureSource(
  context: AgentContext,
  { request, reads }: { request: PreflightRequest & PreflightScope; reads: SparingReads },
  check: Check,
): Promise<Pick<PreflightAnswer, 'entries' | 'bytes' | 'space'> | null> {
  const { input } = request;
  const isCompaction = input.policy.compact === true;
  const since = isCompaction ? await logEnd(context, input) : null;
  const [size, logCpuMs] = await withCpuMs(() =>
    (request.survey ? checkRunning : checkSource)(context, input, check),
  );
  if (size === null) return null;
  const vaultDb = await checkVaultDb(context, request, check);
  const [entries, bytes] = [size.entries, size.bytes + vaultDb.used];
  await checkSpace(context, { ...request, bytes, vaultDbBytes: vaultDb.used, check });
  if (!isCompaction) return { entries, bytes };
  const { space } = await reportCompaction(context, { ...size, input, vaultDb }, check);
  if (space === undefined) return { entries, bytes };
  const parts = {
    log: { bytes: size.bytes, cpuMs: logCpuMs },
    vaultDb: { bytes: vaultDb.used, cpuMs: vaultDb.cpuMs ?? 0 },
  };
  const workMs = await forecastWorkMs(context, { input, reads, ...parts }, check);
  const downtimeMs = stopEstimateMs(bytes, input.policy.bytesPerSecond, workMs);
  if (since !== null) await checkTrailingLog(context, { input, since, downtimeMs }, check);
  return { entries, bytes, space: { ...space, workMs } };
}

/**
 * Refuses an instance in memory, because it would end with the agent, and the replica would lose
 * it.
 */
async function requirePlaces({ families }: AgentContext, input: MigrationInput): Promise<string> {
  for (const uris of [input.source, input.target]) {
    const family = families.familyOf(uris);
    if (family.places(uris).length > 0) continue;
    throw new Error(`"${uris.log}" is ${family.name}: nothing is on disk`);
  }
  return 'both are on disk';
}

/** Refuses a foreign fence at a target path, because another instance is or will be behind it. */
async function requireOwnFences(
  { files }: AgentContext,
  input: MigrationInput,
  paths: readonly string[],
): Promise<void> {
  for (const path of paths) {
    const fence = await readFence(files, path);
    if (fence === null || fence.replica === replicaText(input.replica)) continue;
    throw new Error(`${path} is reserved by migration ${fence.migration} of ${fence.replica}`);
  }
}

async function checkSource(
  context: AgentContext,
  input: MigrationInput,
  check: Check,
): Promise<{ entries: string; bytes: number } | null> {
  const { files, families } = context;
  let source: Instance | undefined;
  let isRunning = false;
  const limit = 'it opens read-only, and is unlocked or the stop hook stops its holder';
  await check('source readable', limit, async () => {
    try {
      source = await openNamed(families, input.source, { files });
    } catch (error) {
      isRunning =
        hasCode(error, 'instance.locked') && hooksOf(context, input.replica).stop !== 'none';
      if (!isRunning || !hasCode(error, 'instance.locked')) throw error;
      return `held by ${error.details['holder'] ?? '?'}: the stop hook must stop that process`;
    }
    const { firstIndex, lastIndex } = source.state();
    return `${source.family}, entries ${firstIndex}..${lastIndex}`;
  });
  if (isRunning) return checkRunning(context, input, check);
  if (source === undefined) return null;
  const instance = source;
  try {
    const { firstIndex, lastIndex } = instance.state();
    const entries = String(lastIndex - firstIndex + 1n);
    const target = families.familyOf(input.target);
    let counted = 0;
    const isSound = await check(
      'state consistent',
      `a state that a node can start on and that ${target.name} can store`,
      async () => {
        const read = await checkAndMeasure(
          instance,
          limitedAt(families, [input.source, input.target]),
        );
        counted = read.bytes;
        return read.found;
      },
    );
    // A state that a node would refuse may not be readable.
    const bytes = isSound
      ? ((await usedBytes(context, input)) ?? counted)
      : await fileBytes(files, ownPaths(families, input.source));
    return { entries, bytes };
  } finally {
    await instance.close();
  }
}

/**
 * Checks and measures a source that its node has locked. A running replica has started on its
 * state. The copy checks whether it fits the target.
 */
async function checkRunning(
  context: AgentContext,
  input: MigrationInput,
  check: Check,
): Promise<{ entries: string; bytes: number }> {
  const { files, families } = context;
  await checkLockedState(context, input, check);
  const bytes =
    (await usedBytes(context, input, check)) ??
    (await fileBytes(files, ownPaths(families, input.source)));
  return { entries: String(await runningEntries(context, input.source)), bytes };
}

/** Checks that the target can have the source's ACLs, which a live mirror gets too. */
async function checkAcls(
  context: AgentContext,
  input: MigrationInput,
  check: Check,
): Promise<void> {
  await check(
    'ACLs kept',
    'the target can have the ACLs and attributes of the source',
    async () => {
      const { source, target } = input;
      const access = await instanceAccess(context, source);
      const warnings = await checkCarried(context, { source, target, access });
      if (warnings.length === 0) return access?.named === undefined ? 'it has none' : 'they are';
      const remedy = 'if a program needs it, set it on the target after the migration';
      return { warning: warnings.join('; ').slice(0, 500), remedy };
    },
  );
}

/** Adds a finding only for an instance whose path may have been meant to contain white space. */
async function checkSpelling(
  { files, families }: AgentContext,
  uris: InstanceUris,
  check: Check,
): Promise<void> {
  const family = families.familyOf(uris);
  const twin = await spacedTwin({ family, files }, uris);
  if (twin === null) return;
  await check('path unambiguous', 'no directory that differs only by white space', async () => {
    requireUnambiguous(family, uris);
    return {
      warning: `"${twin.read}" is used and not "${twin.typed}", because braft drops white space`,
      remedy: `if you mean "${twin.typed}", rename it or reach it by a path without white space`,
    };
  });
}
