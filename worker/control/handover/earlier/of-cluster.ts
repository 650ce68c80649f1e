/**
 * Reads a cluster's rollout from before 0.17.0 into a checkpoint. The control store has most of its
 * decisions. The history adds the requests that the store lacks, and the failures that wait for an
 * operator, which a resume would try again. Pure.
 */
import { z } from 'zod';

import { clusterWorkflowId } from '../../../../core/ids.ts';
import { isMovedAlready } from '../../../../core/migration/already-migrated.ts';
import type { ClusterCheckpoint } from '../../../../schemas/checkpoint/checkpoint.ts';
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
  type Received,
} from './received-requests.ts';
import { earlierCluster, type EarlierCluster } from './rollout-argument.ts';
import {
  auditCalls,
  handedOverOf,
  lastResumeAt,
  standingHolds,
  unstored,
  unwritten,
} from './rollout-requests.ts';

const link = z.object({ coordinator: z.string() });

/** @throws if the run's argument or a message has a shape that no release has written */
export function clusterCheckpoint(run: EarlierRun): ClusterCheckpoint {
  const earlier = earlierCluster(run);
  const { rollout, searchAttributes = [], deadlineAtMs } = earlier.request;
  const links = parsed(link, messagesOf(run, 'signal', 'coordinateCluster'));
  const { coordinator } = links.at(-1)?.given ?? earlier.fleet ?? earlier.request;
  const input = rollout.kind === 'given' ? (earlier.rollout ?? rollout.input) : null;
  const { cluster, rolloutId = '' } = rollout.kind === 'given' ? rollout.input : rollout;
  const seconds = input?.policy.deadlineSeconds ?? Infinity;
  const ownMs = (earlier.startedMs ?? run.startedMs) + seconds * 1000;
  const deadlineMs = Math.min(ownMs, deadlineAtMs ?? Infinity);
  const resumedAt = lastResumeAt(run, earlier);
  const reason = failedPreflight(run, earlier, resumedAt);
  const remedy = 'fix the listed problems, then resume to repeat the checks';
  const heldLeader = heldLeaderOf(run, earlier, resumedAt);
  const requests = [...keptByState(run, earlier), ...receivedRequests(run)];
  return {
    ...earlierFields,
    ...undecided,
    kind: 'cluster',
    start: { cluster, rolloutId, searchAttributes },
    input,
    snapshot: rollout.kind === 'snapshot' ? rollout.snapshot : null,
    coordinator,
    deadlineAtMs: deadlineMs === Infinity ? null : deadlineMs,
    bytesPerSecond: input?.policy.replica.bytesPerSecond ?? null,
    ...collectedTerms(run, earlier),
    decisions: standingHolds(run, earlier, clusterWorkflowId(cluster)),
    failed: failedMembers(run, earlier, resumedAt),
    ...(reason !== null && { preflight: { reason, remedy } }),
    ...(heldLeader !== undefined && { heldLeader }),
    inbox: unstored(run, requests),
  };
}

/** The store and the inbox have these decisions. */
const undecided = {
  rollback: null,
  approvedBy: null,
  skipped: [],
  rollbacks: [],
  isVerified: false,
  isAmended: false,
  isThrottledAlone: false,
  isMoving: true,
  needsSlot: false,
  isUnfollowed: false,
} satisfies Partial<ClusterCheckpoint>;

function keptByState(run: EarlierRun, earlier: EarlierCluster): Received[] {
  const { approvedBy, members = [], storing, keeping, rollback } = earlier;
  const { rollsBackAll, bytesPerSecond } = (!storing && !keeping && earlier) || {};
  return [
    ...(approvedBy ? [fromState(run, 'approve', { by: approvedBy })] : []),
    ...unsentFinalizes(run, earlier),
    ...(rollsBackAll ? [fromState(run, 'rollback', { ...rollback, member: null })] : []),
    ...(bytesPerSecond ? [fromState(run, 'throttle', { bytesPerSecond })] : []),
    ...members.flatMap(({ spec, isLeftOut }) =>
      isLeftOut && !keeping ? fromState(run, 'skip', { member: spec.member }) : [],
    ),
    ...unwritten(run, earlier),
  ];
}

/**
 * Returns the finalize requests that were not sent yet. An automatic finalize is omitted, because
 * the policy decides it again. A wave's finalize keeps its mark, so that a freeze delays it.
 */
function unsentFinalizes(run: EarlierRun, { members = [] }: EarlierCluster): Received[] {
  return members.flatMap(({ spec, ordered }) => {
    const { by, sentMs, isAutomatic, isOfWave, isRequested } = ordered?.final ?? {};
    if (sentMs !== null || (isAutomatic && !isRequested)) return [];
    const origin = isOfWave && !isRequested && { isOfWave };
    return fromState(run, 'complete', { by, only: [spec.member], ...origin });
  });
}

const memberReport = z.object({
  member: z.string(),
  phase: z.string().nullish(),
  outcome: z.string().nullish(),
  reason: z.string().nullish(),
  rollingBack: z.boolean().optional(),
  failed: z.boolean().optional(),
  waiting: z.object({ kind: z.string() }).nullish(),
});

function memberReports(run: EarlierRun): Message<z.infer<typeof memberReport>>[] {
  return parsed(memberReport, messagesOf(run, 'signal', 'memberReport'));
}

function failedMembers(
  run: EarlierRun,
  earlier: EarlierCluster,
  resumedAt: number,
): Record<string, string> {
  const { members = [] } = earlier;
  const requests = receivedRequests(run);
  const failed = new Map(Object.entries((resumedAt === 0 && handedOverOf(earlier)?.failed) || {}));
  for (const { spec, stage, reason } of resumedAt === 0 ? members : [])
    if (['failed', 'rolled-back'].includes(stage)) failed.set(spec.member, reason ?? stage);
  // A rollout also rolls a member back in order to begin it again, and then writes no such line.
  const hasStopped =
    auditCalls(run).some(({ given, at }) => given.action === 'stop' && at > resumedAt) ||
    requests.some((one) => one.name === 'rollback' && one.given['member'] && one.at > resumedAt);
  for (const { given, at } of memberReports(run)) {
    const { member, outcome, reason, rollingBack } = given;
    const hasFailed =
      given.failed === true || rollingBack || (outcome ?? 'finalized') !== 'finalized';
    if (hasFailed && hasStopped && at > resumedAt)
      failed.set(member, failed.get(member) ?? reason ?? outcome ?? 'its migration failed');
    else if (!hasFailed && given.phase !== null) failed.delete(member);
  }
  return Object.fromEntries(failed);
}

const withWait = z.object({
  waiting: z.object({ kind: z.string(), reason: z.string() }).nullish(),
});

const preflightAnswer = z.object({
  findings: z.array(
    z.object({
      ok: z.boolean(),
      check: z.string(),
      measured: z.string(),
      code: z.string().exactOptional(),
    }),
  ),
});

/**
 * Returns why the preflight checks failed, or null. The checks are repeated only at an operator's
 * request, because passing them begins a member.
 */
function failedPreflight(
  run: EarlierRun,
  earlier: EarlierCluster,
  resumedAt: number,
): string | null {
  const [report] = parsed(withWait, messagesOf(run, 'sent', 'clusterReport').slice(-1));
  const checks = messagesOf(run, 'call', 'preflight');
  const since = Math.max(resumedAt, lastAt(messagesOf(run, 'update', 'skip')));
  const handed = handedOverOf(earlier)?.preflight;
  if (handed !== undefined && since + checks.length === 0) return handed;
  if (lastAt(messagesOf(run, 'sent', 'start migrateReplica')) > lastAt(checks)) return null;
  const { waiting } = report?.given ?? (since + checks.length === 0 ? earlier : {});
  const hasNoFailure = (earlier.members ?? []).every(({ stage }) => stage !== 'failed');
  const isOfChecks = checks.length > 0 || (hasNoFailure && !earlier.transfer?.round?.isHeld);
  if (waiting?.kind === 'failed' && (report?.at ?? 1) > since && isOfChecks) return waiting.reason;
  const isListed = run.listed?.state === 'waiting-failed' && run.listed.at > since;
  if (!isListed || lastAt(checks) <= since) return null;
  const recent = checks.filter(({ at }) => at > since);
  const findings = resultsOf(preflightAnswer, recent)
    .flatMap((answer) => (isMovedAlready(answer.findings) ? [] : answer.findings))
    .flatMap(({ ok, check, measured }) => (ok ? [] : `${check}: ${measured}`));
  return [...new Set(findings)].join('; ') || 'the checks of its members have failed';
}

const transfer = z.object({ replica: z.object({ member: z.string() }) });

/**
 * Returns the leader that the rollout holds. Each further step-down would cost the group an
 * election, so only a resume allows another step-down. A rollout that holds its leader writes a
 * `stop` line after the last transfer, and no member has failed.
 */
function heldLeaderOf(
  run: EarlierRun,
  earlier: EarlierCluster,
  resumedAt: number,
): string | undefined {
  const { from, round } = earlier.transfer ?? {};
  const [last] = parsed(transfer, messagesOf(run, 'call', 'transferLeadership').slice(-1));
  const since = Math.max(resumedAt, last?.at ?? 0);
  const stop = auditCalls(run).find(({ given, at }) => given.action === 'stop' && at > since);
  const hasMoved = memberReports(run).some(({ at, given }) => {
    const hasFailed = given.failed === true || given.rollingBack === true || !!given.outcome;
    const isWaiting = ['failed', 'held', 'cancelled'].includes(given.waiting?.kind ?? '');
    return at > since && at < (stop?.at ?? 0) && (hasFailed || isWaiting);
  });
  const leader = last === undefined ? round && from : last.given.replica.member;
  if (stop !== undefined && !hasMoved && (last?.at ?? 0) >= resumedAt && leader) return leader;
  if (since > 0) return undefined;
  return round?.isHeld ? from : handedOverOf(earlier)?.heldLeader;
}
