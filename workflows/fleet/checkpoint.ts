/**
 * A fleet's checkpoint (OPS-16, OPS-24): the rollout's input and the decisions about the rollout. A
 * workflow that continues the run finds its clusters again, in Temporal and in the control store.
 */
import { workflowInfo } from '@temporalio/workflow';

import { standingTerms } from '../../core/migration/overrides.ts';
import { without } from '../../core/without.ts';
import type { FleetCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { KeptFleet } from '../../schemas/checkpoint/kept-run.ts';
import { untilStored } from '../shared/audit-log.ts';
import { inFlightOf, restoreInFlight } from '../shared/checkpoint.ts';
import { restoreSigned, takeSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import {
  needsStore,
  noteRead,
  noteRestored,
  wasRequested,
  type StoredRun,
} from '../shared/stored-run.ts';
import { cut, pack, unpack, type FleetCluster, type PackedCluster } from './clusters.ts';
import { takeDecisions } from './decisions.ts';
import { requestAbandon, restoreTerms, throttleTo } from './parts/controls.ts';
import { addSkips } from './parts/queue.ts';
import { addEffect, noteSeen } from './parts/tally.ts';
import { approveWaves } from './parts/waves.ts';
import { areFound, clustersAt, FleetState } from './state.ts';

/**
 * The total length of all clusters' reasons, limited because Temporal allows 2 MB for an argument.
 */
const reasonLetters = 100_000;

/** A status names no more clusters than this. */
const mostNeedy = 100;

export function checkpointOf(state: FleetState): FleetCheckpoint {
  const { request, controls } = state;
  const { fleet, rolloutId, snapshot, policy, requestedBy, dueMs, searchAttributes = [] } = request;
  return {
    ...storedFleet(state).run,
    failed: failuresOf(state),
    ...inFlightOf(state),
    needsStore: needsStore(state),
    abandon: controls.abandon ?? null,
    resumedBy: request.resume?.by ?? null,
    start: { fleet, rolloutId, snapshot, policy, requestedBy, dueMs, searchAttributes },
  };
}

/** The checkpoint for the control store. It omits the failures, because a resume retries them. */
export function storedFleet(state: FleetState): StoredRun & { run: KeptFleet } {
  const { request, signed, clusters, stored, tally, waves } = state;
  const { bytesPerSecond, isLimitRemoved } = state.controls;
  const named = (isMeant: (one: FleetCluster) => unknown): string[] =>
    clusters.filter(isMeant).map(({ cluster }) => cluster);
  const rollingBack = named((one) => one.rollingBack);
  const { finalizing = [], retried: unfound = [] } = areFound(state) ? {} : stored;
  const retried = [...new Set([...unfound, ...named((one) => one.isRetried)])];
  const run: KeptFleet = {
    checkpoint: 1,
    kind: 'fleet',
    ...(signed && { signed }),
    site: standingTerms(state.controls),
    bytesPerSecond,
    isLimitRemoved,
    skipped: state.queue.skip,
    begunWaves: Math.max(waves.announced, stored.begunWaves),
    rollingBack: rollingBack.length > 0 ? rollingBack : stored.rollingBack,
    approvedWaves: waves.approved,
    approvers: waves.approvers,
    finalizing: [...new Set([...finalizing, ...named((one) => one.finalize)])],
    retried,
    ...(!tally.lacksDowntimes && { downtimeMs: tally.effect.downtimeMs ?? null }),
    hasSoaked: tally.hasSoaked,
  };
  return { id: request.rolloutId, run, decisions: state.decisions };
}

/**
 * The reasons of the clusters that have ended as failures. A failed cluster that still runs reports
 * its failure again.
 */
function failuresOf(state: FleetState): Record<string, string> {
  const ended = clustersAt(state, 'failed').filter((one) => one.absent && !one.retry);
  const letters = Math.ceil(reasonLetters / ended.length);
  const reasons = ended.map(
    ({ cluster, reason }) => [cluster, cut(reason ?? '', letters)] as const,
  );
  return { ...(!areFound(state) && state.stored.failed), ...Object.fromEntries(reasons) };
}

/**
 * The state beyond the checkpoint, which a workflow has found out while running. A continue-as-new
 * passes this state on, but a handover does not. The clusters are packed, because thousands may be
 * in their soak.
 */
export interface Found extends Omit<FleetState, (typeof lasting)[number] | 'clusters'> {
  readonly clusters: readonly PackedCluster[];
}

const lasting = [
  'request',
  'controls',
  'decisions',
  'stored',
  'inbox',
  'operationIds',
  'signed',
] as const;

export function foundOf(state: FleetState): Found {
  const { clusters, queue } = state;
  const needy = new Set(
    clusters.filter((one) => one.stall ?? one.report?.attention).slice(0, mostNeedy),
  );
  const letters = Math.ceil(
    reasonLetters / (clustersAt(state, 'under-way', 'failed').length + needy.size),
  );
  return {
    ...without(state, lasting),
    queue: Object.assign({}, queue, { candidates: [], nextPage: queue.cursor, skip: [] }),
    clusters: clusters.map((one) => pack(one, letters, needy.has(one))),
  };
}

export function stateFrom(
  checkpoint: FleetCheckpoint,
  found: Found | undefined,
  nowMs: number,
): FleetState {
  const { start, site, resumedBy } = checkpoint;
  const resume = resumedBy !== null && { resume: { operationId: '', by: resumedBy } };
  const state = new FleetState({ ...start, site, ...resume }, nowMs);
  Object.assign(state, found, { clusters: found?.clusters.map((one) => unpack(one, nowMs)) ?? [] });
  if (checkpoint.abandon !== null) requestAbandon(state, checkpoint.abandon);
  takeSigned(state, checkpoint);
  restoreInFlight(state, checkpoint);
  noteRestored(state, checkpoint);
  restore(state, checkpoint);
  return state;
}

/**
 * Reads the run from the control store. This workflow's own requests are newer than the stored
 * requests, and take precedence.
 */
export async function readStored(state: FleetState): Promise<void> {
  const { storing, request } = state;
  if (storing.stage !== 'reading') return;
  const name = { subject: workflowInfo().workflowId, id: request.rolloutId };
  const recalled = await untilStored(state, () => storeCalls().recallRun(name));
  const { past, kept: stored, version, decisions } = recalled;
  const isNeeded = needsStore(state);
  noteRead(state, { version, firstStartedMs: past?.firstStartedMs });
  const hasDowntimes = stored?.kind === 'fleet' && stored.downtimeMs !== undefined;
  if (isNeeded && past !== null && !hasDowntimes) noteSeen(state, 'lacksDowntimes');
  const { bytesPerSecond, isLimitRemoved } = state.controls;
  const ownLimit = wasRequested(state, 'throttle') && { bytesPerSecond, isLimitRemoved };
  if (isNeeded && stored?.kind === 'fleet' && past?.endedMs == null)
    restore(state, { ...stored, ...ownLimit });
  takeDecisions(state, decisions);
}

/** Restores the rollout after a continue-as-new, a handover or a resume. */
function restore(state: FleetState, kept: KeptFleet): void {
  const { begunWaves, approvedWaves = 0, downtimeMs } = kept;
  restoreTerms(state, kept.site);
  restoreSigned(state, kept.signed);
  throttleTo(state, kept.bytesPerSecond, kept.isLimitRemoved);
  addSkips(state, kept.skipped);
  approveWaves(state, Math.max(begunWaves, approvedWaves), kept.approvers);
  const { rollingBack, finalizing = [], retried = [] } = kept;
  const failed = { ...kept.failed, ...state.stored.failed };
  state.stored = { begunWaves, rollingBack, finalizing, retried, failed };
  if (kept.hasSoaked === true) noteSeen(state, 'hasSoaked');
  if (downtimeMs === undefined) noteSeen(state, 'lacksDowntimes');
  else if (downtimeMs !== null) addEffect(state, { downtimeMs });
}

/**
 * Keeps a cluster failed if the checkpoint lists its failure. A resume restarts such a cluster, but
 * a handover after an upgrade must not.
 */
export function restoreFailure({ stored }: FleetState, member: FleetCluster): void {
  const reason = new Map(Object.entries(stored.failed)).get(member.cluster);
  if (reason !== undefined) Object.assign(member, { retry: false, counts: true, reason });
}
