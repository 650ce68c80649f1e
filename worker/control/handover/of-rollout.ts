/**
 * Builds the request that continues an earlier release's cluster or fleet. As after a resume, the
 * new workflow reads the store and finds its parts. The history adds the requests that the store
 * lacks, and the failures that wait for an operator, which a resume would try again. Pure.
 */
import type { AuditEntry, PreflightAnswer, Recalled } from '../../../activities/contract.ts';
import { isMovedAlready } from '../../../core/migration/already-migrated.ts';
import type { WithSiteTerms } from '../../../core/migration/overrides.ts';
import type { Signed } from '../../../core/signed-orders.ts';
import { clusterRolloutSchema } from '../../../schemas/cluster-rollout.ts';
import type { KeptRun } from '../../../schemas/kept-run.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import type {
  ClusterReport,
  HandedOverRollout,
  MemberReport,
  MigrateClusterRequest,
  MigrateFleetRequest,
  Resuming,
} from '../../../workflows/messages.ts';
import { hasSucceeded, lastAt, messagesOf, type EarlierRun } from './earlier-run.ts';
import {
  collectedTerms,
  fromState,
  handedOverBy,
  receivedRequests,
  type Received,
} from './received-requests.ts';

/** The fields of the states of 0.2.0 to 0.15.0, and of what 0.1.0 carried, without their parts. */
interface Earlier extends Signed, WithSiteTerms {
  readonly startedMs?: number;
  readonly rollout?: unknown;
  readonly coordinator?: string | null;
  readonly approvedBy?: string | null;
  readonly bytesPerSecond?: number | null;
  readonly paused?: boolean;
  readonly stopped?: object | null;
  readonly rollback?: object | null;
  readonly rollsBackAll?: boolean;
  readonly transfer?: { readonly from?: string; readonly round?: { readonly isHeld?: boolean } };
  readonly skip?: readonly string[];
  readonly approvedWaves?: number;
  readonly announcedWaves?: number;
  readonly waiting?: { readonly kind: string; readonly reason: string } | null;
  readonly log?: { readonly lines: readonly { entry: AuditEntry; request?: Received }[] };
  /** Present since 0.12.0, whose decisions are in the store. */
  readonly storing?: object;
  readonly keeping?: object;
  readonly members?: readonly {
    readonly spec?: { readonly member: string };
    readonly stage: string;
    readonly reason: string | null;
    readonly isLeftOut?: boolean;
    readonly ordered?: { readonly final: { by: string; sentMs: number | null } | null };
  }[];
  readonly clusters?: readonly Partial<{
    cluster: string;
    standing: string;
    retry: boolean;
    reason: string | null;
  }>[];
}

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- each caller knows its type
function unpacked<Request>(run: EarlierRun): { request: Request; earlier: Earlier } {
  type State = Earlier & { request: Request; controls?: object; fleet?: object };
  const { state, carried, ...first } = run.argument as { state?: State; carried?: object };
  const request = state?.request ?? (first as Request);
  const { signed, site } = request as Signed & WithSiteTerms;
  const parts = { ...state, ...state?.controls, ...state?.fleet, ...carried };
  return { request, earlier: { ...(signed && { signed }), ...(site && { site }), ...parts } };
}

/** A run that has begun is continued, and any other starts as it was requested. */
function resuming(run: EarlierRun, { resume }: Resuming): Resuming {
  if (run.isUnbegun) return resume === undefined ? {} : { resume };
  return { resume: { operationId: `handover-${run.startedMs}`, by: handedOverBy } };
}

/** @throws if today's schema refuses its input */
export function clusterRequest(run: EarlierRun): MigrateClusterRequest {
  const { request, earlier } = unpacked<MigrateClusterRequest>(run);
  const links = messagesOf<{ coordinator: string }>(run, 'signal', 'coordinateCluster');
  const { coordinator = request.coordinator } = links.at(-1)?.given ?? earlier;
  const given = request.rollout.kind === 'given' ? request.rollout.input : null;
  const input = given && clusterRolloutSchema.parse(earlier.rollout ?? given);
  const seconds = input?.policy.deadlineSeconds ?? Infinity;
  const ownMs = (earlier.startedMs ?? run.startedMs) + seconds * 1000;
  const deadlineMs = Math.min(ownMs, request.deadlineAtMs ?? Infinity);
  const received = receivedRequests(run);
  const resumedAt = lastAt(received.filter(({ name }) => name === 'resume'));
  const preflight = failedPreflight(run, earlier, resumedAt);
  const heldLeader = heldLeaderOf(run, earlier, resumedAt);
  return {
    ...(run.isUnbegun && request),
    rollout: input ? { kind: 'given', input } : request.rollout,
    coordinator,
    deadlineAtMs: deadlineMs === Infinity ? null : deadlineMs,
    searchAttributes: request.searchAttributes ?? [],
    // Its fleet may have given its slot away, and gives it another.
    ...(coordinator !== null && !run.isUnbegun && { needsSlot: true }),
    ...collectedTerms(run, earlier),
    ...resuming(run, request),
    handedOver: {
      requests: unstored(run, [...keptByCluster(run, earlier), ...received]),
      failed: failedMembers(run, earlier, received, resumedAt),
      ...(preflight !== null && { preflight }),
      ...(heldLeader !== undefined && { heldLeader }),
    },
  };
}

/** @throws if today's schema refuses its policy */
export function fleetRequest(run: EarlierRun): MigrateFleetRequest {
  const { request, earlier } = unpacked<MigrateFleetRequest>(run);
  const { fleet, rolloutId, snapshot, requestedBy, dueMs, searchAttributes = [] } = request;
  const received = receivedRequests(run);
  const resumedAt = lastAt(received.filter(({ name }) => name === 'resume'));
  const failed = failedClusters(run, earlier, resumedAt);
  const isUnstored = earlier.storing === undefined && earlier.keeping === undefined;
  const { skip = [], rollback, bytesPerSecond } = isUnstored ? earlier : {};
  const kept = [
    ...skip.map((cluster) => fromState(run, 'skip', { cluster })),
    ...(rollback ? [fromState(run, 'rollback', rollback)] : []),
    ...(bytesPerSecond ? [fromState(run, 'throttle', { bytesPerSecond })] : []),
    ...unwritten(run, earlier),
  ];
  const requests = unstored(
    run,
    [...kept, ...received].filter(({ name }) => name !== 'approve'),
  );
  return {
    fleet,
    rolloutId,
    snapshot,
    policy: rolloutPolicySchema.parse(request.policy),
    requestedBy,
    dueMs,
    searchAttributes,
    ...collectedTerms(run, earlier),
    ...resuming(run, request),
    handedOver: {
      requests,
      holds: standingHolds(run, earlier, resumedAt).filter(({ given }) =>
        requests.every((one) => one.given.operationId !== given.operationId),
      ),
      failed,
      approvedWaves: approvedWaves(run, earlier),
    },
  };
}

function standingHolds(
  run: EarlierRun,
  { paused, stopped }: Earlier,
  resumedAt: number,
): NonNullable<HandedOverRollout['holds']> {
  const kept = [
    ...(paused ? [fromState(run, 'pause', {})] : []),
    ...(stopped ? [fromState(run, 'stop', stopped)] : []),
  ];
  return [...kept, ...receivedRequests(run)]
    .filter(({ name, at }) => ['pause', 'stop'].includes(name) && at >= resumedAt)
    .map(({ name, given, atMs }) => ({ name, given: { atMs, ...given } }));
}

function keptByCluster(run: EarlierRun, earlier: Earlier): Received[] {
  const { approvedBy, members = [], storing, keeping } = earlier;
  const { rollback, rollsBackAll, bytesPerSecond } = storing || keeping ? ({} as Earlier) : earlier;
  const final = members.find(({ ordered }) => ordered?.final?.sentMs === null)?.ordered?.final;
  return [
    ...(approvedBy ? [fromState(run, 'approve', { by: approvedBy })] : []),
    ...(final ? [fromState(run, 'complete', { by: final.by })] : []),
    ...(rollsBackAll ? [fromState(run, 'rollback', { ...rollback, member: null })] : []),
    ...(bytesPerSecond ? [fromState(run, 'throttle', { bytesPerSecond })] : []),
    ...members.flatMap(({ spec, isLeftOut }) =>
      isLeftOut && !keeping ? fromState(run, 'skip', { member: spec?.member }) : [],
    ),
    ...unwritten(run, earlier),
  ];
}

/** The requests whose audit lines the previous run had yet to write. */
function unwritten(run: EarlierRun, { log }: Earlier): Received[] {
  return (log?.lines ?? []).flatMap(({ entry: { action, by, reason }, request }) => {
    const isHold = action === 'pause' || (action === 'stop' && run.type === 'migrateFleet');
    if (!isHold && request === undefined) return [];
    const given = request?.given ?? { by, reason };
    return { ...fromState(run, request?.name ?? action, given), at: 1 };
  });
}

/** The audit log has the holds, and the stored run has the other decisions since 0.12.0. */
function unstored(run: EarlierRun, requests: readonly Received[]): HandedOverRollout['requests'] {
  const lines = messagesOf<AuditEntry>(run, 'call', 'audit').filter(hasSucceeded);
  const storedAt = lastAt(messagesOf(run, 'call', 'keepRun').filter(hasSucceeded));
  const orders = messagesOf<{ order: string }>(run, 'sent', 'memberOrder');
  const orderedAt = (name: string): number =>
    lastAt(orders.filter(({ given }) => given.order === name));
  const checks = messagesOf(run, 'call', 'checkFinalize');
  const refusedAt = lastAt(checks.filter(({ end }) => end?.failure && end.at < run.seenTo));
  const lastOf = (name: string): number => lastAt(requests.filter((one) => one.name === name));
  return requests.flatMap(({ kind, name, given, at, atMs }) => {
    // A fleet repeats its orders, except for a resume and an operator's finalize.
    const isUnrepeated =
      name === 'resume' ? at > run.seenTo : name === 'complete' && !given['isOfWave'];
    if (kind === 'signal' && !isUnrepeated) return [];
    const line = lines.find(
      (one) => one.at > at && one.given.action === name && one.given.by === given.by,
    );
    const isLogged = at === 0 || line !== undefined;
    const isOpen: Readonly<Record<string, boolean>> = {
      pause: !isLogged,
      stop: !isLogged,
      resume: !isLogged,
      abandon: true,
      // Other members need another approval.
      approve: at >= lastOf('amend'),
      complete:
        run.type === 'migrateFleet'
          ? (line?.end?.at ?? Infinity) > run.seenTo
          : at >= Math.max(orderedAt('complete'), refusedAt, lastOf('rollback')),
      // A fleet's rollback takes effect only after its line.
      rollback:
        (line?.at ?? at) >= storedAt &&
        (typeof given['member'] !== 'string' || at >= orderedAt('rollback')),
      skip: (line?.at ?? at) >= storedAt,
      throttle: at >= storedAt,
      amend: (line?.at ?? at) >= storedAt,
    };
    const { pauses: _counted, ...plain } = given;
    return isOpen[name] === true
      ? {
          name,
          given: { atMs, ...(name === 'rollback' && { requestedMs: atMs }), ...plain },
          isLogged,
        }
      : [];
  });
}

function failedMembers(
  run: EarlierRun,
  { members = [] }: Earlier,
  requests: readonly Received[],
  resumedAt: number,
): HandedOverRollout['failed'] {
  const failed = new Map<string, string>();
  for (const { spec, stage, reason } of resumedAt === 0 ? members : [])
    if (spec && ['failed', 'rolled-back'].includes(stage)) failed.set(spec.member, reason ?? stage);
  // A rollout also rolls a member back in order to begin it again, and then writes no such line.
  const hasStopped =
    messagesOf<AuditEntry>(run, 'call', 'audit').some(
      ({ given, at }) => given.action === 'stop' && at > resumedAt,
    ) ||
    requests.some((one) => one.name === 'rollback' && one.given['member'] && one.at > resumedAt);
  for (const { given, at } of messagesOf<MemberReport>(run, 'signal', 'memberReport')) {
    const { member, outcome, reason, rollingBack } = given;
    const hasFailed =
      given.failed === true || rollingBack || (outcome ?? 'finalized') !== 'finalized';
    if (hasFailed && hasStopped && at > resumedAt)
      failed.set(member, failed.get(member) ?? reason ?? outcome ?? 'its migration failed');
    else if (!hasFailed && given.phase !== null) failed.delete(member);
  }
  return Object.fromEntries(failed);
}

/** The checks are repeated only at an operator's request, because passing them begins a member. */
function failedPreflight(run: EarlierRun, earlier: Earlier, resumedAt: number): string | null {
  const report = messagesOf<ClusterReport>(run, 'sent', 'clusterReport').at(-1);
  const checks = messagesOf(run, 'call', 'preflight');
  const since = Math.max(resumedAt, lastAt(messagesOf(run, 'update', 'skip')));
  if (lastAt(messagesOf(run, 'sent', 'start migrateReplica')) > lastAt(checks)) return null;
  const { waiting } = report?.given ?? (since + checks.length === 0 ? earlier : {});
  if (waiting?.kind === 'failed' && (report?.at ?? 1) > since) return waiting.reason;
  const findings = checks
    .filter(({ at }) => at > since)
    .map(({ end }) => (end?.result as PreflightAnswer | undefined)?.findings ?? [])
    .flatMap((ofMember) => (isMovedAlready(ofMember) ? [] : ofMember))
    .flatMap(({ ok, check, measured }) => (ok ? [] : `${check}: ${measured}`));
  const isListed = run.listed?.state === 'waiting-failed' && run.listed.at > since;
  if (!isListed || lastAt(checks) <= since) return null;
  return [...new Set(findings)].join('; ') || 'the checks of its members have failed';
}

/** Each further step-down would cost the group an election, so only a resume allows one. */
function heldLeaderOf(
  run: EarlierRun,
  { transfer }: Earlier,
  resumedAt: number,
): string | undefined {
  const held = messagesOf<AuditEntry>(run, 'call', 'audit').flatMap(({ given, at }) => {
    const [, from] = /^(\S+) is the leader again after each step-down$/.exec(given.reason) ?? [];
    return given.action === 'stop' && at > resumedAt ? (from ?? []) : [];
  });
  const isKept = resumedAt === 0 && transfer?.round?.isHeld === true;
  return held.at(-1) ?? (isKept ? transfer.from : undefined);
}

/** A cluster that is still running reports its failure again. */
function failedClusters(
  run: EarlierRun,
  { clusters = [] }: Earlier,
  resumedAt: number,
): HandedOverRollout['failed'] {
  const failed = new Map<string, string>();
  for (const { cluster, standing, retry, reason } of resumedAt === 0 ? clusters : [])
    if (cluster && standing === 'failed' && !retry) failed.set(cluster, reason ?? 'it has failed');
  for (const { given, at } of messagesOf<ClusterReport>(run, 'signal', 'clusterReport')) {
    const { cluster, outcome, reason } = given;
    if ((outcome === 'rolled-back' || outcome === 'abandoned') && at > resumedAt && at < run.seenTo)
      failed.set(cluster, `it ended ${outcome}: ${reason ?? 'by an operator'}`);
    else failed.delete(cluster);
  }
  return Object.fromEntries(failed);
}

/** Each source may count too few waves, and none too many, so at worst the fleet asks again. */
function approvedWaves(run: EarlierRun, earlier: Earlier): number {
  const begins = messagesOf<AuditEntry>(run, 'call', 'audit').filter(
    ({ given }) => given.action === 'begin-wave',
  );
  const stored = [
    ...messagesOf<{ run: KeptRun | null }>(run, 'call', 'keepRun').map(({ given }) => given.run),
    ...messagesOf(run, 'call', 'recallRun').map(({ end }) => (end?.result as Recalled)?.kept),
  ].map((kept) => (kept?.kind === 'fleet' ? kept.begunWaves : 0));
  const counted = (earlier.announcedWaves ?? 0) + new Set(begins.map(({ given }) => given.id)).size;
  // A signed approval may be repeated after a failure, and then approves no further wave.
  const hasFailure = messagesOf<ClusterReport>(run, 'signal', 'clusterReport').some(
    ({ given }) => given.stage === 'failed' || given.waiting?.kind === 'failed',
  );
  const isUnused = messagesOf<Signed>(run, 'update', 'approve').some(
    ({ at, given }) => at > lastAt(begins) && !(given.signed && hasFailure),
  );
  return Math.max(earlier.approvedWaves ?? 0, Math.max(counted, ...stored) + Number(isUnused));
}
