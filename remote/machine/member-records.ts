/** Reads what a rollout has done on this machine from its journals, which outlive workflows. */
import { isDeepStrictEqual } from 'node:util';

import { recordStore, type ReadingContext } from '../../activities/agent-context.ts';
import { findServer } from '../../activities/server/find-server.ts';
import { stateText } from '../../activities/server/systemd.ts';
import { sizesIfReplaced } from '../../activities/steps/checks/replaced-vault-db.ts';
import { replicaText, rolloutIdOf } from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import { downtimeOf } from '../../core/migration/downtime.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { isInTransition, isNodeDown, phases, type Phase } from '../../core/phases.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { rescuer } from '../../storage/binding/migration/operator-recovery.ts';
import { migrationOfLine as idOf, timedPhase } from '../../storage/binding/record/journal-times.ts';
import { readJournal, type JournalLine } from '../../storage/binding/record/journal.ts';
import { allocatedBytes, DiskUsage } from '../../storage/files/disk-usage.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { readingContext } from '../../worker/agent/configured-agent.ts';
import { agentConfigFile, type DiskUse, type MemberRecord, type Period } from '../contract.ts';
import { longWaitMs } from '../server-watch.ts';
import { requireCurrentRecords } from './current-records.ts';
import { keptBeside, measureKept } from './kept-copies.ts';
import { readOutages } from './outages.ts';
import { conditionOf } from './server-condition.ts';

export function memberRecords(rollout: ClusterRollout): Promise<MemberRecord[]> {
  return ofOwnMembers(rollout, (context, spec) => memberRecord(context, rollout, spec));
}

export function diskUse(rollout: ClusterRollout): Promise<DiskUse[]> {
  return ofOwnMembers(rollout, async (context, { member, source, target }) => {
    const replica = { cluster: rollout.cluster, member };
    const record = await recordStore(context, { replica }).read();
    const uris = record?.primary.uris ?? source;
    const paths = [uris, source, target ?? source]
      .flatMap((one) => ownPaths(context.families, one))
      .concat(context.config.replicas[replicaText(replica)]?.vaultDb ?? []);
    const usage = new DiskUsage(context.files);
    let bytesOnDisk = 0;
    for (const path of paths) bytesOnDisk += await usage.count(path);
    const keptCopies = await measureKept(paths, usage, { families: context.families, uris });
    for (const { bytes } of keptCopies) bytesOnDisk += bytes;
    return { member, bytesOnDisk, keptCopies };
  });
}

async function ofOwnMembers<Found>(
  rollout: ClusterRollout,
  read: (context: ReadingContext, spec: RolloutMember) => Promise<Found>,
): Promise<Found[]> {
  const context = await readingContext(await readAgentConfig(agentConfigFile), quiet);
  const own = rollout.members.filter(({ host }) => host === context.config.host);
  return Promise.all(own.map((spec) => read(context, spec)));
}

async function memberRecord(
  context: ReadingContext,
  rollout: ClusterRollout,
  spec: RolloutMember,
): Promise<MemberRecord> {
  const { cluster, rolloutId, policy } = rollout;
  const { member, source, target } = spec;
  const { files, families } = context;
  const replica = { cluster, member };
  const store = recordStore(context, { replica });
  const vaultDb = context.config.replicas[replicaText(replica)]?.vaultDb;
  const compacted = policy.compact === true && vaultDb !== undefined ? [vaultDb] : [];
  const paths = [source, target ?? source]
    .flatMap((one) => ownPaths(families, one))
    .concat(compacted);
  const kept = [...new Set((await Promise.all(paths.map(keptBeside))).flat())];
  const stays = policy.compact !== true && isDeepStrictEqual(source, target ?? source);
  const named = stays ? [] : [source, target ?? source];
  await requireCurrentRecords(context, { replica, rolloutId, kept, named });
  const record = await store.read();
  const journal = await readJournal(files, store.directory.journal);
  const lines = journal.filter((line) => rolloutIdOf(idOf(line)) === rolloutId);
  const newest = [record?.migration?.id, record?.lastEnded?.id];
  const migrationId = newest.find((id) => rolloutIdOf(id ?? '') === rolloutId) ?? null;
  const last = lines.filter((line) => idOf(line) === migrationId);
  const uris = migrationId === null || record === null ? source : record.primary.uris;
  const ended = record?.lastEnded?.id === migrationId ? record.lastEnded.result : 'open';
  const facts = last.map(({ info }) => (info ?? {}) as { proof?: string; warning?: string });
  const open = record?.migration?.id === migrationId ? record.migration : null;
  const isStopped = open !== null && isNodeDown(open.mode, open.phase);
  const condition = await conditionOf(context, { replica, uris, isStopped });
  // A step may have stopped or started the server while it was asked.
  if (
    (await store.read())?.migration?.phase !== record?.migration?.phase &&
    !isStopped &&
    condition.kind === 'down'
  )
    return memberRecord(context, rollout, spec);
  const atMs = Date.now();
  const isRollingBack = open?.rollback != null;
  const { endedMs, sinceMs } = downtimeOf(lines.flatMap(timedPhase));
  const phase = open?.phase ?? null;
  const stepMs = phase !== null && isInTransition(phase) ? atMs - begunMs(last, phase, atMs) : null;
  const waitsForHook =
    phase !== null && phases[phase].kind === 'hook' && (stepMs ?? 0) >= longWaitMs;
  const server = waitsForHook
    ? await findServer(context, { replica, uris }).catch(() => null)
    : null;
  return {
    member,
    migrationId,
    state: migrationId === null ? 'untouched' : ended,
    isRescued: last.some(isRescue),
    rescues: lines.filter(isRescue).length,
    phase,
    isRollingBack,
    condition,
    unprovenStart: unprovenStart(last, atMs),
    ...(stepMs !== null && { stepMs }),
    ...(server?.unit && { unit: stateText(server.unit) }),
    atMs,
    storage: families.familyOf(uris).name,
    bytes: await allocatedBytes(files, [...ownPaths(families, uris), ...compacted]),
    sizes:
      isRollingBack || ended === 'rolled-back'
        ? null
        : await sizesOf(files, { lines: last, vaultDb }),
    downtimeMs: (endedMs ?? 0) + (open === null || sinceMs === null ? 0 : atMs - sinceMs),
    ...(await readOutages(member)),
    warnings: facts.flatMap(({ warning }) => warning ?? []),
    proof: facts.findLast(({ proof }) => proof !== undefined)?.proof ?? null,
    kept: [context.config.stateDir, ...kept],
  };
}

function isRescue({ event, by }: JournalLine): boolean {
  return event === 'decide-rollback' && by === rescuer;
}

/** The beginning and the end of a step have a line each. */
function unprovenStart(lines: readonly JournalLine[], nowMs: number): Period | null {
  let givenUp: Period | null = null;
  let sinceMs: number | null = null;
  for (const { phase, startedMs, outcome } of lines.flatMap(timedPhase)) {
    if (phase === 'start' || phase === 'start-back') sinceMs ??= startedMs;
    else if (phases[phase].node !== 'started' && sinceMs !== null) {
      givenUp = { sinceMs, untilMs: startedMs };
      sinceMs = null;
    } else if (outcome === 'done') sinceMs = null;
  }
  return sinceMs === null ? givenUp : { sinceMs, untilMs: nowMs };
}

/** When the first of the attempts began that no other step has followed. */
function begunMs(lines: readonly JournalLine[], phase: Phase, nowMs: number): number {
  const steps = lines.flatMap(timedPhase);
  const before = steps.findLastIndex((one) => one.phase !== phase || one.outcome !== null);
  return steps[before + 1]?.startedMs ?? nowMs;
}

/** As at the cutover, unless the compacted `vault.db` has been replaced since. */
async function sizesOf(
  files: FileLayer,
  {
    lines,
    vaultDb,
  }: { readonly lines: readonly JournalLine[]; readonly vaultDb: string | undefined },
): Promise<MemberRecord['sizes']> {
  const admitted = lines.find(({ event, step }) => event === 'finish' && step === 'admit');
  const facts = (admitted?.['info'] ?? {}) as StepFacts['admit'];
  const { bytesBefore, bytesAfter } = facts;
  if (bytesBefore === undefined || bytesAfter === undefined) return null;
  const now = vaultDb === undefined ? null : await sizesIfReplaced(files, vaultDb, facts);
  if (now === null) return { bytesBefore, bytesAfter };
  return { bytesBefore, bytesAfter: now.bytesAfter, isVaultDbReplaced: true };
}
