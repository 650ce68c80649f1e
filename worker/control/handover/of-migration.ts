/**
 * Builds the request that continues an earlier release's migration. The machine's record has its
 * phase, pause and throttle. The history adds what no record has: the time of the soak, a failure
 * that waits for an operator, and the requests that have not reached the machine. Pure.
 */
import type { BindingView, Marked, StepAnswer } from '../../../activities/contract.ts';
import { errorRegistry } from '../../../core/error-registry.ts';
import { isErrorCode } from '../../../core/errors.ts';
import { clusterWorkflowId } from '../../../core/ids.ts';
import { consequencesOf } from '../../../core/migration/failure-consequences.ts';
import type { Hold } from '../../../core/migration/holds.ts';
import { commonFactsOf } from '../../../core/migration/step-facts.ts';
import { isPhase, type Phase } from '../../../core/phases.ts';
import { inputDigest as digestOf } from '../../../schemas/input-digest.ts';
import { migrationInputSchema, type MigrationInput } from '../../../schemas/migration.ts';
import type {
  CoordinateRequest,
  GroupRoster,
  HandedOverMigration,
  MemberReport,
  MigrateReplicaRequest,
  Waiting,
} from '../../../workflows/messages.ts';
import { hasSucceeded, lastAt, messagesOf, type EarlierRun, type Message } from './earlier-run.ts';
import {
  collectedTerms,
  fromState,
  handedOverBy,
  receivedRequests,
  type Received,
} from './received-requests.ts';

type Failure = NonNullable<HandedOverMigration['failure']>;

/** The fields of a request, of the state of 0.2.0 to 0.15.0, and of what 0.1.0 carried. */
interface Earlier extends Omit<MigrateReplicaRequest, 'coordinator'> {
  readonly coordinator?: string | null;
  readonly rollout?: { readonly coordinator: string | null };
  readonly node?: { readonly roster?: GroupRoster };
  readonly notified?: object;
  readonly view?: BindingView | null;
  readonly paused?: boolean;
  readonly holds?: readonly Hold[];
  readonly problem?: Failure['problem'] | null;
  readonly choices?: Failure['choices'];
  readonly soak?: {
    readonly startedMs: number | null;
    readonly probedMs?: number | null;
    readonly watchedMs?: number;
    readonly unwatchedMs?: number;
  };
  readonly soakStartedMs?: number | null;
  readonly [decision: string]: unknown;
}

/** By the name of the request, the fields in which a state keeps it until it is carried out. */
const stateFields = {
  approveCutover: ['approval', 'approved'],
  rollback: ['rollback', 'rollbackWish'],
  cancelRollback: ['forward', 'forwardWish'],
  accept: ['acceptance'],
  complete: ['complete', 'completeWish'],
  abandon: ['abandon', 'abandonWish'],
};

/** The calls that record a decision on the machine, by the name of its request. */
const recordedBy: Readonly<Record<string, string>> = {
  rollback: 'decideRollback',
  cancelRollback: 'decideForward',
  accept: 'decideAccept',
};

/** A probe that is this much later than due ends a stretch that does not count (CUT-25). */
const toleratedMs = 30_000;

/** @throws if today's schema refuses its input */
export function migrationRequest(run: EarlierRun): MigrateReplicaRequest {
  const { state, carried, ...first } = run.argument as { state?: object; carried?: object };
  const earlier = { ...first, ...state, ...carried } as Earlier;
  const input = migrationInputSchema.parse(earlier.input);
  const { inputDigest, searchAttributes = [], holdsForWindow, rescues, heldBy } = earlier;
  // Its machine would refuse it.
  if (digestOf(input) !== inputDigest) throw new Error('it does not have the recorded digest');
  const requests = receivedRequests(run).filter(
    ({ given }) => (given['migrationId'] ?? input.migrationId) === input.migrationId,
  );
  const links = messagesOf<CoordinateRequest>(run, 'signal', 'coordinate').filter(
    ({ given }) => given.migrationId === input.migrationId,
  );
  const { coordinator } = links.at(-1)?.given ?? earlier.rollout ?? earlier;
  const rosters = requests.flatMap(({ given }) => (given['roster'] as GroupRoster) ?? []);
  const roster = rosters.at(-1) ?? earlier.node?.roster ?? earlier.roster;
  const results = messagesOf(run, 'call').map(({ end }) => end?.result as Marked | undefined);
  const isResumed = requests.some(({ name }) => name === 'resume');
  const resumedBy = run.isUnbegun ? earlier.resumedBy : handedOverBy;
  const failure = standingFailure(run, earlier, requests);
  const soak = soakOf(run, earlier, input);
  return {
    input,
    inputDigest,
    searchAttributes,
    ...collectedTerms(run, earlier),
    ...(coordinator && { coordinator }),
    ...(roster && { roster }),
    ...(holdsForWindow && { holdsForWindow }),
    ...(rescues && { rescues }),
    ...(heldBy && !isResumed && { heldBy }),
    ...(resumedBy !== undefined && { resumedBy }),
    ...(earlier.resume && { resume: earlier.resume }),
    notifies: earlier.notifies === true || earlier.notified !== undefined || Boolean(coordinator),
    lastSeen: results.findLast((one) => one?.lastSeen)?.lastSeen ?? earlier.lastSeen,
    handedOver: {
      requests: [...unsentControls(run, earlier, requests), ...decisions(run, earlier, requests)],
      ...(failure && { failure }),
      ...(soak && { soak }),
    },
  };
}

/** The pauses, resumes and throttles that the machine has not stored. */
function unsentControls(
  run: EarlierRun,
  { paused, holds = [], input }: Earlier,
  requests: readonly Received[],
): HandedOverMigration['requests'] {
  const sentAt = lastAt(messagesOf(run, 'call', 'setControl').filter(hasSucceeded));
  const pauses = paused === true && holds.length === 0 ? [{}] : paused === true ? holds : [];
  const rollout = clusterWorkflowId(input.replica.cluster);
  // A migration that was cancelled after its cutover waits for an operator.
  const cancels = messagesOf(run, 'signal', 'cancel')
    .filter(({ at }) => at > lastAt(requests) && lastPhase(run) === 'soak')
    .map(() => fromState(run, 'pause', { by: 'cancel', reason: 'the workflow was cancelled' }));
  return [...pauses.map((hold) => fromState(run, 'pause', hold)), ...requests]
    .filter(({ name, at }) => ['pause', 'resume', 'throttle'].includes(name) && at >= sentAt)
    .concat(cancels)
    .map(({ kind, name, given, atMs }) => ({
      name,
      given: { atMs, ...given, ...(kind === 'signal' && name === 'pause' && { by: rollout }) },
    }));
}

/** A rollout repeats its own permissions and rollbacks, after a new check of the group. */
function decisions(
  run: EarlierRun,
  earlier: Earlier,
  requests: readonly Received[],
): HandedOverMigration['requests'] {
  const isMember = Boolean((earlier.rollout ?? earlier).coordinator);
  const kept = Object.entries(stateFields).flatMap(([name, fields]) => {
    const [given] = fields.flatMap((field) => (earlier[field] as object | null) ?? []);
    const isOfRollout = isMember && name === 'approveCutover';
    const isRecorded = name === 'rollback' && earlier.view?.rollingBack === true;
    return given === undefined || isOfRollout || isRecorded ? [] : fromState(run, name, given);
  });
  const calls = messagesOf(run, 'call');
  const refusedAt = lastAt(calls.filter(({ end }) => end?.failure?.code === 'order.refused'));
  const pending = new Map<string, Received>();
  for (const request of [...kept, ...requests]) {
    const { kind, name, at } = request;
    const isOwn = kind === 'update' || name === 'complete' || name === 'abandon';
    if (name === 'rollback') pending.delete('complete');
    // Either withdraws a rollback that the machine has not recorded.
    const isWithdrawal = kind === 'update' && (name === 'cancelRollback' || name === 'complete');
    const hasWithdrawn = isWithdrawal && pending.delete('rollback');
    if (!(name in stateFields) || !isOwn || (hasWithdrawn && name === 'cancelRollback')) continue;
    const isRecorded = calls.some(
      (call) => call.name === recordedBy[name] && call.at > at && hasSucceeded(call),
    );
    if (!isRecorded && (at >= refusedAt || name === 'abandon')) pending.set(name, request);
  }
  return [...pending.values()].map(({ name, given }) => ({ name, given }));
}

/** A member has reported its failure. A single migration shows it only by what it did next. */
function standingFailure(
  run: EarlierRun,
  earlier: Earlier,
  requests: readonly Received[],
): Failure | null {
  const changes = messagesOf(run, 'call').filter(
    ({ name }) => isPhase(name) || name === 'checkSoak' || name.startsWith('decide'),
  );
  const last = changes.at(-1);
  const report = messagesOf<MemberReport>(run, 'sent', 'memberReport').at(-1);
  const phase = lastPhase(run) ?? earlier.view?.phase ?? null;
  const { problem: kept, choices = [] } = earlier;
  let found = last === undefined && kept ? { problem: kept, choices, at: 0 } : failureOf(run, last);
  const { waiting } = report?.given ?? {};
  if (report !== undefined && isFailure(waiting))
    found = {
      problem: { ...found?.problem, ...waiting },
      choices: found?.choices ?? [],
      at: report.at,
    };
  else if (report !== undefined && report.at > (found?.at ?? 0) && waiting) found = null;
  if (found === null || phase === null) return null;
  const answers = ['resume', 'rollback', 'cancelRollback', 'accept', 'complete'];
  const { at, problem } = found;
  if (requests.some((one) => answers.includes(one.name) && one.at > at)) return null;
  const { kind, reason, remedy, code } = problem;
  return {
    phase,
    problem: { kind, reason, remedy, ...(code && { code }) },
    choices: found.choices,
  };
}

function isFailure(waiting: Waiting | null | undefined): waiting is Waiting {
  return waiting?.kind === 'failed' || waiting?.kind === 'held';
}

/** The failure of the last call that changes anything, unless the run was about to handle it. */
function failureOf(
  run: EarlierRun,
  call: Message | undefined,
): (Omit<Failure, 'phase'> & { readonly at: number }) | null {
  if (call?.end === undefined || call.end.at > run.seenTo) return null;
  const { at, failure, result } = call.end;
  const problem = (reason: string, code: string): Failure['problem'] => {
    if (!isErrorCode(code)) return { kind: 'failed', reason, remedy: 'fix the cause, then resume' };
    return { kind: 'failed', reason, remedy: errorRegistry[code].remedy, code };
  };
  if (call.name === 'checkSoak') {
    const probe = (result ?? {}) as { isRepair?: boolean; failure?: string };
    if (probe.isRepair !== true) return null;
    return { problem: problem(probe.failure ?? '', 'replica.changed-by-hand'), choices: [], at };
  }
  if (failure === undefined) {
    const step = (result as StepAnswer).result;
    const isRepeated = ['held', 'different', 'lost', 'stale'].includes(step.outcome);
    const isWaiting = run.listed === null || /failed|held/.test(String(run.listed.state));
    const reason = commonFactsOf(step).reason ?? `${step.did} has ended as "${step.outcome}"`;
    return isRepeated && isWaiting ? { problem: problem(reason, ''), choices: [], at } : null;
  }
  // After a failed step, a workflow reads the record before it decides.
  const isDecided = messagesOf(run, 'call', 'readBinding').some(
    (read) => read.at > at && (read.end?.at ?? Infinity) < run.seenTo,
  );
  const { code, reason, details } = failure;
  if (!isDecided || passing.includes(code) || call.name === 'soak-validate') return null;
  const { choices = [] } = consequencesOf(isErrorCode(code) ? code : null, details);
  return { problem: problem(reason, code), choices, at };
}

/** A workflow waits these errors out, without an operator. */
const passing: readonly string[] = [
  'host.unreachable',
  'record.superseded',
  'record.reverted',
  'replica.paused-locally',
  'agent.other-computer',
  'cutover.too-late',
  'member.serves-again',
];

/** The records that the run has received, oldest first. */
function viewsOf(run: EarlierRun): { readonly phase: Phase | null; readonly atMs: number }[] {
  return messagesOf(run, 'call').flatMap(({ name, end }) => {
    const result = end?.result as (BindingView & Partial<StepAnswer>) | null | undefined;
    const view = name === 'readBinding' ? result : result?.view;
    return view && end ? { phase: view.phase, atMs: end.atMs } : [];
  });
}

function lastPhase(run: EarlierRun): Phase | null {
  return viewsOf(run).at(-1)?.phase ?? null;
}

/** Counts the stretches between answered probes, as replica/soak-time.ts does. */
function soakOf(
  run: EarlierRun,
  { soak, soakStartedMs = null }: Earlier,
  { policy }: MigrationInput,
): HandedOverMigration['soak'] {
  const views = viewsOf(run);
  const before = views.findLastIndex(({ phase }) => !phase?.startsWith('soak'));
  const kept = before === -1 ? (soak?.startedMs ?? soakStartedMs) : null;
  const startedMs = kept ?? views[before + 1]?.atMs;
  if (startedMs === undefined) return undefined;
  const own = kept === null ? undefined : soak;
  let watchedMs = own?.watchedMs ?? own?.probedMs ?? startedMs;
  let unwatchedMs = own?.unwatchedMs ?? 0;
  const longestMs = (policy.probeEverySeconds ?? Infinity) * 1000 + toleratedMs;
  for (const { atMs, end } of messagesOf(run, 'call', 'checkSoak', 'soak-validate')) {
    if (end === undefined || end.failure || end.atMs <= watchedMs) continue;
    const isOver = watchedMs - startedMs - unwatchedMs >= policy.soakSeconds * 1000;
    if (atMs - watchedMs > longestMs && !isOver) unwatchedMs += end.atMs - watchedMs;
    watchedMs = end.atMs;
  }
  return { startedMs, watchedMs, ...(unwatchedMs > 0 && { unwatchedMs }) };
}
