/**
 * Reads a migration from before 0.17.0 into a checkpoint. The machine's record has its
 * phase, pause and throttle. The history adds what no record has: the time of the soak, a failure
 * that waits for an operator, and the requests that have not reached the machine. Pure.
 */
import { z } from 'zod';

import { errorRegistry } from '../../../../core/error-registry.ts';
import { isErrorCode } from '../../../../core/errors.ts';
import { consequencesOf } from '../../../../core/migration/failure-consequences.ts';
import { isPhase, type Phase } from '../../../../core/phases.ts';
import {
  journalMarkSchema,
  rosterSchema,
  type MigrationCheckpoint,
} from '../../../../schemas/checkpoint/checkpoint.ts';
import { failureSchema, type KeptProgress } from '../../../../schemas/checkpoint/kept-run.ts';
import { inputDigest as digestOf } from '../../../../schemas/input-digest.ts';
import type { MigrationInput } from '../../../../schemas/migration.ts';
import {
  hasSucceeded,
  lastAt,
  messagesOf,
  parsed,
  resultsOf,
  type EarlierRun,
  type Message,
} from '../earlier-run.ts';
import { earlierMigration, viewSchema, type EarlierMigration } from './migration-argument.ts';
import { holdsOfMigration } from './migration-holds.ts';
import {
  collectedTerms,
  earlierFields,
  fromState,
  receivedRequests,
  type Received,
} from './received-requests.ts';

type Failure = NonNullable<KeptProgress['failure']>;

type Request = Pick<Received, 'name' | 'given'>;

/**
 * For each request's name, the field in which a state keeps the request until it is carried out.
 */
const stateFields = {
  approveCutover: 'approval',
  rollback: 'rollback',
  cancelRollback: 'forward',
  accept: 'acceptance',
  complete: 'complete',
  abandon: 'abandon',
} as const;

/** The calls that record a decision on the machine, by the name of its request. */
const recordedBy: Readonly<Record<string, string>> = {
  rollback: 'decideRollback',
  cancelRollback: 'decideForward',
  accept: 'decideAccept',
};

/** A probe that is this much later than due ends a stretch that does not count (CUT-25). */
const toleratedMs = 30_000;

const link = z.object({ migrationId: z.string(), coordinator: z.string().nullable() });
const withRoster = z.object({ roster: rosterSchema.optional() });
const marked = z.object({ lastSeen: journalMarkSchema.optional() }).nullish();

/** @throws if the run's argument or a message has a shape that no release has written */
export function migrationCheckpoint(run: EarlierRun): MigrationCheckpoint {
  const earlier = earlierMigration(run);
  const { input, inputDigest, searchAttributes = [], holdsForWindow = false } = earlier;
  // The machine would refuse an input with another digest.
  if (digestOf(input) !== inputDigest) throw new Error('it does not have the recorded digest');
  const handed = earlier.handedOver?.requests ?? [];
  const requests = [
    ...handed.map(({ name, given }) => fromState(run, name, given)),
    ...receivedRequests(run),
  ].filter(({ given }) => (given['migrationId'] ?? input.migrationId) === input.migrationId);
  const links = parsed(link, messagesOf(run, 'signal', 'coordinate')).filter(
    ({ given }) => given.migrationId === input.migrationId,
  );
  const { coordinator = null } = links.at(-1)?.given ?? earlier.rollout ?? earlier;
  const isMember = coordinator !== null || (earlier.rollout?.isMember ?? !!earlier.coordinator);
  const rosters = parsed(withRoster, requests).flatMap(({ given }) => given.roster ?? []);
  const roster = rosters.at(-1) ?? earlier.node?.roster ?? earlier.roster;
  const steps = messagesOf(run, 'call').filter((one) => isChange(one) || one.name === 'own');
  const lastSeen = resultsOf(marked, steps).findLast((one) => one?.lastSeen)?.lastSeen;
  const failure = standingFailure(run, earlier, requests);
  const soak = soakOf(run, earlier, input);
  const pending = [...unsentControls(run, earlier, requests), ...decisions(run, earlier, requests)];
  const hasStore = earlier.notifies === true || isMember;
  return {
    ...earlierFields,
    kind: 'migration',
    start: { input, searchAttributes, hasStore, isMember, holdsForWindow },
    inputDigest,
    ...collectedTerms(run, earlier),
    rollout: { coordinator, ...(roster && { roster }) },
    rescue: { isDefault: earlier.rescues === true, isRescued: false },
    lastSeen: lastSeen ?? earlier.lastSeen ?? null,
    progress: { ...(failure && { failure }), ...(soak && { soak }) },
    decisions: holdsOfMigration(run, earlier, requests),
    inbox: pending.map((one) => ({ kind: 'logged' as const, ...one })),
  };
}

/** The throttles that the machine may lack, and the wait after a cancellation. */
function unsentControls(
  run: EarlierRun,
  { bytesPerSecond, cancelled, input }: EarlierMigration,
  requests: readonly Received[],
): Request[] {
  const sentAt = lastAt(messagesOf(run, 'call', 'setControl').filter(hasSucceeded));
  const isThrottled =
    bytesPerSecond !== undefined && bytesPerSecond !== input.policy.bytesPerSecond;
  // A migration that was cancelled after its cutover waits for an operator.
  const isCancelled =
    (cancelled === true && requests.length === 0) ||
    (lastAt(messagesOf(run, 'signal', 'cancel')) > lastAt(requests) && lastPhase(run) === 'soak');
  const cancel = fromState(run, 'pause', { by: 'cancel', reason: 'the workflow was cancelled' });
  return [...(isThrottled ? [fromState(run, 'throttle', { bytesPerSecond })] : []), ...requests]
    .filter(({ name, at }) => name === 'throttle' && at >= sentAt)
    .concat(isCancelled ? cancel : [])
    .map(({ name, given, atMs }) => ({ name, given: { atMs, ...given } }));
}

/**
 * Returns the decisions to pass on. A rollout repeats its own permissions and rollbacks, after a
 * new check of the group.
 */
function decisions(
  run: EarlierRun,
  earlier: EarlierMigration,
  requests: readonly Received[],
): Request[] {
  const isMember = Boolean((earlier.rollout ?? earlier).coordinator);
  const kept = Object.entries(stateFields).flatMap(([name, field]) => {
    const given = earlier[field];
    const isOfRollout = isMember && name === 'approveCutover';
    const isRecorded = name === 'rollback' && earlier.view?.rollingBack === true;
    if (!given || isOfRollout || isRecorded) return [];
    return fromState(run, name, { ...given, ...(given.isOrdered && { order: name }) });
  });
  const calls = messagesOf(run, 'call');
  const refusedAt = lastAt(calls.filter(({ end }) => end?.failure?.code === 'order.refused'));
  const pending = new Map<string, Received>();
  for (const request of [...kept, ...requests]) {
    const { kind, name, at } = request;
    const isOwn = kind === 'update' || name === 'complete' || name === 'abandon';
    if (name === 'rollback') pending.delete('complete');
    // Either request withdraws a rollback that the machine has not recorded.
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

/**
 * Returns the failure that waits for an operator. A member has reported its failure, but a single
 * migration shows a failure only by its next actions.
 */
function standingFailure(
  run: EarlierRun,
  earlier: EarlierMigration,
  requests: readonly Received[],
): Failure | null {
  const last = messagesOf(run, 'call').findLast(isChange);
  const [report] = parsed(withWait, messagesOf(run, 'sent', 'memberReport').slice(-1));
  const { phase: handedPhase, ...handed } = earlier.handedOver?.failure ?? {};
  const phase = lastPhase(run) ?? earlier.view?.phase ?? handedPhase ?? null;
  const { problem: kept, choices = [] } = 'problem' in handed ? handed : earlier;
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

const withWait = z.object({ waiting: failureSchema.nullish() });
const probeAnswer = z.object({ isRepair: z.boolean().optional(), failure: z.string().nullish() });
const stepAnswer = z.object({
  result: z.object({
    did: z.string(),
    outcome: z.string(),
    info: z.object({ reason: z.string().nullish() }),
  }),
});

/** Whether the call may change the migration's record. */
function isChange({ name }: Message): boolean {
  return isPhase(name) || name === 'checkSoak' || name.startsWith('decide');
}

function isFailure(waiting: Failure['problem'] | null | undefined): waiting is Failure['problem'] {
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
    const probe = probeAnswer.parse(result ?? {});
    if (probe.isRepair !== true) return null;
    return { problem: problem(probe.failure ?? '', 'replica.changed-by-hand'), choices: [], at };
  }
  if (failure === undefined) {
    const step = stepAnswer.parse(result).result;
    const isRepeated = ['held', 'different', 'lost', 'stale'].includes(step.outcome);
    const isWaiting = run.listed === null || waitingStates.includes(run.listed.state);
    const reason = step.info.reason ?? `${step.did} has ended as "${step.outcome}"`;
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

const waitingStates: readonly unknown[] = ['waiting-failed', 'waiting-held'];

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

const withView = z.object({ view: viewSchema.nullish() });

/** The records that the run has received, oldest first. */
function viewsOf(run: EarlierRun): { readonly phase: Phase | null; readonly atMs: number }[] {
  return messagesOf(run, 'call').flatMap(({ name, end }) => {
    const hasView = name === 'own' || isPhase(name) || name.startsWith('decide');
    const answer = name === 'readBinding' ? { view: end?.result } : hasView && end?.result;
    const { view } = answer ? withView.parse(answer) : {};
    return view && end ? { phase: view.phase, atMs: end.atMs } : [];
  });
}

function lastPhase(run: EarlierRun): Phase | null {
  return viewsOf(run).at(-1)?.phase ?? null;
}

/** Counts the stretches between answered probes, as replica/soak-time.ts does. */
function soakOf(
  run: EarlierRun,
  earlier: EarlierMigration,
  { policy }: MigrationInput,
): KeptProgress['soak'] {
  const soak = earlier.handedOver?.soak ?? earlier.soak;
  const views = viewsOf(run);
  const before = views.findLastIndex(({ phase }) => !phase?.startsWith('soak'));
  const kept = before === -1 ? (soak?.startedMs ?? null) : null;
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
  return { startedMs, watchedMs, unwatchedMs };
}
