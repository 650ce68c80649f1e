/** Works out from the run's state whether a queued or timed-out request has taken effect. Pure. */
import { idsOf } from '../decisions/decision.ts';
import type { ResumeForm } from '../situation/commands.ts';
import type { Situation } from '../situation/situation.ts';

export interface KnownRun {
  /** The actions that the status allows now. */
  readonly allowed: readonly string[];
  readonly situation?: Situation | undefined;
  /** Absent while the run is interrupted or does not answer, and while its state is unknown. */
  readonly workflow?: 'answers' | 'ended';
}

function decisionsIn({ situation }: KnownRun): { id: string; kind: string; reason: string }[] {
  return [...(situation?.holds ?? []), ...(situation?.decided ?? [])];
}

/**
 * `unconfirmed` means that the workflow has the hold, but the machine of a stopped node may not.
 */
type QueuedState = 'queued' | 'unconfirmed' | 'settled';

/**
 * The state of a pause or a stop that the control store has queued (OPS-20).
 * @param hold.wasSeen an earlier state showed the hold, so its absence now means that it was lifted
 */
export function queuedState(
  hold: { readonly id: string; readonly isOnMachines: boolean; readonly wasSeen: boolean },
  known: KnownRun,
): QueuedState {
  const { workflow, situation } = known;
  if (workflow === 'ended') return 'settled';
  if (workflow !== 'answers' || situation === undefined) return 'queued';
  if (!stands(hold.id, known)) return hold.wasSeen ? 'settled' : 'queued';
  const isAllUp = situation.down.length + situation.unchecked.length === 0;
  return hold.isOnMachines || isAllUp ? 'settled' : 'unconfirmed';
}

export function stands(id: string, known: KnownRun): boolean {
  return idsOf(decisionsIn(known)).includes(id);
}

const decisionKinds: Readonly<Record<string, string>> = {
  pause: 'paused',
  stop: 'stopped',
  rollback: 'rolled-back',
  abandon: 'abandoned',
  skip: 'skipped',
};

export interface SentRequest {
  readonly action: string;
  readonly reason: string;
  /** The form of the request, if it is a resume. */
  readonly form?: ResumeForm | undefined;
}

/** Whether the run shows the effect of a request that has timed out. */
export function hasTakenEffect(sent: SentRequest, before: KnownRun, now: KnownRun): boolean {
  const { action, reason, form } = sent;
  if (form === undefined) {
    const added = decisionsIn(now).filter(({ id }) => !stands(id, before));
    return added.some((one) => one.kind === decisionKinds[action] && one.reason === reason);
  }
  if (now.workflow !== 'answers' || now.situation === undefined) return false;
  if (form.lift?.length) return !form.lift.some((id) => stands(id, now));
  // A run that continues may still be held, and then needs another resume.
  return form.ifInterrupted ? !now.situation.next?.ifInterrupted : !now.allowed.includes('resume');
}
