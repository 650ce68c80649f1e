/**
 * Reads a fleet's rollout from before 0.17.0 into a checkpoint. As for a cluster, the history adds
 * to what the control store has. Pure.
 */
import { z } from 'zod';

import { fleetWorkflowId } from '../../../../core/ids.ts';
import type { FleetCheckpoint, InboxMessage } from '../../../../schemas/checkpoint/checkpoint.ts';
import {
  lastAt,
  messagesOf,
  parsed,
  resultsOf,
  type EarlierRun,
  type Message,
} from '../earlier-run.ts';
import {
  collectedTerms,
  earlierFields,
  fromState,
  receivedRequests,
  termFields,
} from './received-requests.ts';
import { earlierFleet, type EarlierFleet } from './rollout-argument.ts';
import {
  auditCalls,
  handedOverOf,
  lastResumeAt,
  standingHolds,
  unstored,
  unwritten,
} from './rollout-requests.ts';

/** @throws if the run's argument or a message has a shape that no release has written */
export function fleetCheckpoint(run: EarlierRun): FleetCheckpoint {
  const earlier = earlierFleet(run);
  const { fleet, rolloutId, snapshot, policy, requestedBy, dueMs } = earlier.request;
  const { searchAttributes = [] } = earlier.request;
  const resumedAt = lastResumeAt(run, earlier);
  const isUnstored = earlier.storing === undefined && earlier.keeping === undefined;
  const { skip = [], rollback, bytesPerSecond } = (isUnstored && earlier) || {};
  const kept = [
    ...skip.map((cluster) => fromState(run, 'skip', { cluster })),
    ...(rollback ? [fromState(run, 'rollback', rollback)] : []),
    ...(bytesPerSecond ? [fromState(run, 'throttle', { bytesPerSecond })] : []),
    ...unwritten(run, earlier),
  ];
  const requests = [...kept, ...receivedRequests(run)].filter(({ name }) => name !== 'approve');
  return {
    ...earlierFields,
    ...undecided,
    kind: 'fleet',
    start: { fleet, rolloutId, snapshot, policy, requestedBy, dueMs, searchAttributes },
    ...collectedTerms(run, earlier),
    decisions: standingHolds(run, earlier, fleetWorkflowId(fleet)),
    failed: failedClusters(run, earlier, resumedAt),
    approvedWaves: approvedWaves(run, earlier),
    inbox: [...unstored(run, requests), ...namelessHolds(run, earlier, resumedAt)],
  };
}

/** The store and the inbox have these decisions. */
const undecided = {
  bytesPerSecond: null,
  isLimitRemoved: false,
  skipped: [],
  begunWaves: 0,
  rollingBack: [],
  downtimeMs: null,
} satisfies Partial<FleetCheckpoint>;

/**
 * The audit lines of 0.1.0 name no run, so the holds of a run of that release are requested again.
 */
function namelessHolds(run: EarlierRun, earlier: EarlierFleet, resumedAt: number): InboxMessage[] {
  const { paused, stopped, isCarried, request } = earlier;
  const prefix = `${fleetWorkflowId(request.fleet)}/${request.rolloutId}/`;
  if (!isCarried && auditCalls(run).every(({ given: { id = prefix } }) => id.startsWith(prefix)))
    return [];
  const kept = [
    ...(paused ? [fromState(run, 'pause', {})] : []),
    ...(stopped ? [fromState(run, 'stop', stopped)] : []),
  ];
  return [...kept, ...receivedRequests(run)]
    .filter(({ name, at }) => ['pause', 'stop'].includes(name) && at >= resumedAt)
    .map(({ name, given, atMs }) => ({ kind: 'update', name, given: { atMs, ...given } }));
}

const clusterReport = z.object({
  cluster: z.string(),
  stage: z.string().optional(),
  outcome: z.string().nullish(),
  reason: z.string().nullish(),
  waiting: z.object({ kind: z.string() }).nullish(),
});

function clusterReports(run: EarlierRun): Message<z.infer<typeof clusterReport>>[] {
  return parsed(clusterReport, messagesOf(run, 'signal', 'clusterReport'));
}

/**
 * Returns the reason of each failed cluster. A cluster that is still running reports its failure
 * again.
 */
function failedClusters(
  run: EarlierRun,
  earlier: EarlierFleet,
  resumedAt: number,
): Record<string, string> {
  const { clusters = [] } = earlier;
  const failed = new Map(Object.entries((resumedAt === 0 && handedOverOf(earlier)?.failed) || {}));
  for (const { cluster, standing, retry, reason } of resumedAt === 0 ? clusters : [])
    if (standing === 'failed' && !retry) failed.set(cluster, reason ?? 'it has failed');
  for (const { given, at } of clusterReports(run)) {
    const { cluster, outcome, reason } = given;
    if ((outcome === 'rolled-back' || outcome === 'abandoned') && at > resumedAt && at < run.seenTo)
      failed.set(cluster, `it ended ${outcome}: ${reason ?? 'by an operator'}`);
    else failed.delete(cluster);
  }
  return Object.fromEntries(failed);
}

const kept = z.object({ begunWaves: z.number() }).nullish();

/**
 * Counts the approved waves. Each source may count too few waves but never too many, so at worst
 * the fleet asks again.
 */
function approvedWaves(run: EarlierRun, earlier: EarlierFleet): number {
  const begins = auditCalls(run).filter(({ given }) => given.action === 'begin-wave');
  const stored = [
    ...parsed(z.object({ run: kept }), messagesOf(run, 'call', 'keepRun')).map(
      (one) => one.given.run,
    ),
    ...resultsOf(z.object({ kept }), messagesOf(run, 'call', 'recallRun')).map((one) => one.kept),
  ].map((one) => one?.begunWaves ?? 0);
  const counted = (earlier.announcedWaves ?? 0) + new Set(begins.map(({ given }) => given.id)).size;
  // A signed approval may be repeated after a failure, and then approves no further wave.
  const hasFailure = clusterReports(run).some(
    ({ given }) => given.stage === 'failed' || given.waiting?.kind === 'failed',
  );
  const isUnused = parsed(z.object(termFields), messagesOf(run, 'update', 'approve')).some(
    ({ at, given }) => at > lastAt(begins) && !(given.signed && hasFailure),
  );
  const before = earlier.approvedWaves ?? handedOverOf(earlier)?.approvedWaves ?? 0;
  return Math.max(before, Math.max(counted, ...stored) + Number(isUnused));
}
