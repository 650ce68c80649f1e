/**
 * Carries out a pause or a stop that no workflow has accepted (OPS-20). The hold is queued in the
 * control store, and passed on to the workflows and machines that are still reachable. The call
 * returns only if the hold is in effect. Otherwise it throws an error that says how far the hold
 * got.
 */
import type {
  KeepAnswer,
  KeepRequest,
  PlacedReplica,
  Recalled,
} from '../../activities/contract.ts';
import { decisionOf, type DecisionRequest, type Hold } from '../../core/decisions/decision.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { clusterWorkflowId, parseReplica, replicaText, runIdOf } from '../../core/ids.ts';
import { listText } from '../../core/situation/sentences.ts';
import type { Accepted } from '../../workflows/messages.ts';
import type { RunSubject } from '../run-names.ts';
import { findInterrupted } from './find-interrupted.ts';
import { passHoldOn, type HeldRun, type Messenger } from './pass-hold-on.ts';
import type { RunSources } from './run-sources.ts';

export type HoldRequest = DecisionRequest & Pick<Hold, 'kind'>;

/** Builds the same decision record that the workflow would create for the request. */
export function holdFor({ workflowId }: RunSubject, request: HoldRequest): Hold {
  return decisionOf(request.kind, workflowId, request);
}

export interface HoldKeeper extends Pick<RunSources, 'recall'> {
  /** Null if there is no store, or if it does not answer soon. */
  keep(request: KeepRequest): Promise<KeepAnswer | null>;
}

export interface Holder extends Messenger {
  readonly store: HoldKeeper;
  /** Sends the request to the run's workflow again. */
  send(): Promise<Accepted>;
}

/** Whether the request failed because no workflow could accept it. */
export function isUntaken(error: unknown): boolean {
  const codes = [
    'control.unreachable',
    'migration.illegal-action',
    'rollout.illegal-action',
    'migration.not-found',
    'rollout.not-found',
  ] as const;
  return codes.some((code) => hasCode(error, code));
}

/**
 * @param given.failure the error from sending the request to the workflow. It is rethrown if the
 *   run has ended
 * @throws `hold.kept`, `hold.not-on-machine`, `hold.not-kept`, `control.unreachable`
 */
export async function holdRun(
  holder: Holder,
  subject: RunSubject,
  { request, failure }: { readonly request: HoldRequest; readonly failure: unknown },
): Promise<Accepted> {
  const { sources, store } = holder;
  const { workflowId, idName } = subject;
  const isSilent = hasCode(failure, 'control.unreachable');
  const latest = await sources.latest(workflowId);
  const isRunning = latest?.run === 'running';
  // The run has just been continued, or its workflow refused the request for a reason of its own.
  if (isRunning && !isSilent && (await sources.accounts?.(workflowId))?.[0]?.holds !== undefined)
    return holder.send();
  const run = await (isRunning
    ? runningRun(store, subject, latest.id)
    : runWithout(holder, subject));
  if (run === null) throw failure;
  if (run.id !== (subject.id ?? run.id))
    throw fail('run.not-latest', { id: subject.id ?? '', subject: subject.text, latest: run.id });
  const why = isRunning
    ? isSilent
      ? 'no control worker answers'
      : 'it is still starting'
    : 'it is interrupted';
  const answer = await store.keep({
    subject: workflowId,
    id: run.id,
    hold: holdFor(subject, request),
  });
  if (answer === null) throw isSilent ? failure : notKept(subject, request, why);
  const accepted = { fresh: answer.hold !== null, [idName]: run.id };
  if (answer.hold === null) return accepted;
  const { isInEffect, unreached } = await passHoldOn(holder, run, answer.hold);
  if (isInEffect) return { ...accepted, paused: true };
  throw keptError(subject, answer.hold, { why, unreached });
}

/**
 * Queues the hold for the subject's open run in the store. The store worker signals the hold later.
 * @throws `hold.kept`, `hold.not-on-machine`, and `failure` if nothing was queued
 */
export async function holdWithoutTemporal(
  store: HoldKeeper,
  subject: RunSubject,
  { request, failure }: { readonly request: HoldRequest; readonly failure: unknown },
): Promise<Accepted> {
  const run = await storedRun(store, subject).catch(() => null);
  const isMeant = run !== null && run.id === runIdOf({ ...run, id: subject.id ?? run.id });
  const answer = isMeant ? await store.keep({ ...run, hold: holdFor(subject, request) }) : null;
  if (run === null || answer === null) throw failure;
  if (answer.hold === null) return { fresh: false };
  const unreached = run.subject.startsWith('replica/') ? run.replicas.slice(0, 1) : [];
  throw keptError(subject, answer.hold, { why: 'Temporal does not answer', unreached });
}

async function runningRun(
  store: HoldKeeper,
  { workflowId }: RunSubject,
  id: string | null,
): Promise<HeldRun | null> {
  if (id === null) return null;
  const recalled = await store.recall({ subject: workflowId, id, withDetails: true });
  return { subject: workflowId, id, isRunning: true, replicas: replicasIn(recalled) };
}

/** A run that has no workflow; null if it has ended or is unknown. */
async function runWithout(
  { sources, store }: Holder,
  subject: RunSubject,
): Promise<HeldRun | null> {
  const { workflowId } = subject;
  const found = await findInterrupted(sources, { workflowId });
  if (found !== null) {
    const replicas = found.placed === undefined ? replicasIn(found.recalled) : [found.placed];
    return { subject: workflowId, id: found.id, isRunning: false, replicas };
  }
  // If Temporal's data was lost and the machine does not answer, a member can only be found through
  // its rollout.
  if (!workflowId.startsWith('replica/') || (await sources.latest(workflowId)) !== null)
    return null;
  const run = await storedRun(store, subject);
  const [placed] = await sources.records(run?.replicas ?? []);
  if (placed === undefined || placed.record !== undefined) return null;
  const rollout = clusterWorkflowId(placed.replica.cluster);
  return (await sources.latest(rollout))?.run === 'running' ? null : run;
}

/** The subject's open run in the store. For a member, this may be its cluster's rollout. */
async function storedRun(store: HoldKeeper, { workflowId }: RunSubject): Promise<HeldRun | null> {
  const known = { subject: workflowId, isRunning: false };
  const own = await store.recall({ subject: workflowId, withDetails: true });
  if (own?.past?.endedMs === null)
    return { ...known, id: runIdOf({ ...known, id: own.past.id }), replicas: replicasIn(own) };
  if (!workflowId.startsWith('replica/')) return null;
  const { cluster, member } = parseReplica(workflowId.slice('replica/'.length));
  const rollout = await store.recall({ subject: clusterWorkflowId(cluster), withDetails: true });
  const replicas = replicasIn(rollout).filter(({ replica }) => replica.member === member);
  const isOpen = rollout?.past?.endedMs === null && replicas.length > 0;
  return isOpen ? { ...known, id: rollout.past.id, replicas } : null;
}

function replicasIn(recalled: Recalled | null): readonly PlacedReplica[] {
  return recalled?.details?.replicas ?? [];
}

function requestText({ kind }: Pick<Hold, 'kind'>): string {
  return kind === 'stopped' ? 'stop' : 'pause';
}

function notKept({ text }: RunSubject, request: HoldRequest, reason: string): Error {
  return fail('hold.not-kept', { action: requestText(request), subject: text, reason });
}

export function keptError(
  { workflowId, text }: RunSubject,
  hold: Pick<Hold, 'kind' | 'id'>,
  { why, unreached }: { readonly why: string; readonly unreached: readonly PlacedReplica[] | null },
): Error {
  const details = { action: requestText(hold), subject: text, reason: why, decision: hold.id };
  const commands = (unreached ?? []).map(
    ({ replica, host }) => `"quorumshift pause --local ${replicaText(replica)}" on ${host}`,
  );
  if (commands.length > 0)
    return fail('hold.not-on-machine', { ...details, commands: listText(commands) });
  if (unreached !== null || !workflowId.startsWith('replica/')) return fail('hold.kept', details);
  const command = `"quorumshift pause --local ${text}" on its machine`;
  return fail('hold.not-on-machine', { ...details, commands: command });
}
