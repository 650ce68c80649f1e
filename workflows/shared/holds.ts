/** Tracks a run's holds (its pauses and stops), and which of them a resume lifts (OPS-16). */
import {
  authored,
  holdId,
  holdText,
  isInherited,
  unknownAuthor,
  withHold,
  type Authored,
  type Hold,
} from '../../core/migration/holds.ts';
import type { Account } from '../../core/situation/answers.ts';
import { resumeCommand, subjectText } from '../../core/situation/commands.ts';
import { standingText } from '../../core/situation/sentences.ts';
import { ownSituation } from '../../core/situation/situation.ts';
import type { Lifting } from '../messages.ts';
import { refuse } from './requests.ts';

/** The part of a workflow's state that says why it is held. */
export interface Held {
  readonly paused: boolean;
  readonly stopped?: Authored | null;
  holds?: readonly Hold[];
  /** The pause that an earlier workflow has left. */
  readonly heldBy?: Hold;
}

/** @param parent counts as the author of a pause that names none, such as that of a start */
export function holdsOf(state: Held, parent: string | null = null): readonly Hold[] {
  const { paused, stopped, holds = [], heldBy } = state;
  if (!paused && !stopped) return [];
  if (holds.length > 0) return holds;
  const pause = heldBy ?? { kind: 'paused', by: parent ?? unknownAuthor.by, reason: '' };
  return [
    ...(stopped ? [{ kind: 'stopped', ...stopped } as const] : []),
    ...(paused ? [pause] : []),
  ];
}

/** Call this before the run is marked as paused or stopped, or `holdsOf` adds a second hold. */
export function addHold(
  state: Held,
  given: Pick<Hold, 'kind' | 'by' | 'atMs'> & { readonly reason?: string },
  parent: string | null = null,
): void {
  const hold = { kind: given.kind, ...authored(given, given.atMs ?? Date.now()) };
  state.holds = withHold(holdsOf(state, parent), hold);
}

/** Whether the resume lifts only certain holds, and leaves the others on the run and its parts. */
export function isSelective({ lift, liftsOnlyOwn }: Lifting): boolean {
  return lift !== undefined || liftsOnlyOwn === true;
}

/** Removes the holds that the resume applies to. @returns whether none is left */
export function liftHolds(state: Held, given: Lifting, parent: string | null = null): boolean {
  const isMeant = (hold: Hold): boolean => given.lift?.includes(holdId(hold)) ?? isInherited(hold);
  state.holds = isSelective(given) ? holdsOf(state, parent).filter((one) => !isMeant(one)) : [];
  return state.holds.length === 0;
}

/** @param run.holds undefined until the run has read them from the store */
export function requireNamed(
  { subject, holds }: { readonly subject: string; readonly holds?: readonly Hold[] },
  { lift }: Lifting,
): void {
  if (lift === undefined) return;
  const refusal = (actual: string): never =>
    refuse('run.held', { subject: subjectText(subject), actual });
  if (holds === undefined) return refusal('it is still reading its pauses from the control store');
  const unnamed = holds.filter((hold) => !lift.includes(holdId(hold)));
  const other = unnamed.find((hold) => !isInherited(hold));
  if (other !== undefined) refusal(holdText(other));
  if (lift.length > 0 && unnamed.length === holds.length) refusal('that was lifted already');
}

/** Adds the holds that the store or the machine has kept from an earlier workflow. */
export function restoreHolds(
  state: Held,
  stored: readonly Hold[],
  parent: string | null = null,
): void {
  state.holds = stored.reduceRight(withHold, holdsOf(state, parent));
}

/**
 * The accounts that show a hold, an abandon, a failure, or a node that is or may be down. Pauses
 * inherited from a parent are omitted.
 */
export function noteworthy(accounts: readonly Account[]): Account[] {
  return accounts.flatMap(({ startedMs: _startedMs, parent: _parent, ...given }) => {
    const holds = given.holds?.filter((hold) => !isInherited(hold));
    const account = { ...given, ...(holds && { holds }) };
    return isEventful(account) || account.ask !== undefined ? account : [];
  });
}

export function isEventful({ holds, abandon, isDown, hasFailed }: Account): boolean {
  return holds?.length !== 0 || Boolean(abandon) || isDown === true || hasFailed === true;
}

/** Who holds the run or its parts, and the command that lifts it, in the words of the status. */
export function pauseAdvice(accounts: readonly Account[]): { reason: string; next: string } {
  const { subject, holds, next } = ownSituation(
    accounts.map(({ hasFailed: _hasFailed, abandon: _abandon, ...one }) => one),
  );
  return {
    reason: holds.map((hold) => standingText(hold, subject)).join('; ') || 'an operator paused it',
    next: next?.command ?? resumeCommand(subject, { lift: [] }),
  };
}
