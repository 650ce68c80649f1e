/**
 * A workflow's ledger (core/decisions/), and the rule that every workflow enforces: a decision
 * stands until a request names it (OPS-16).
 */
import type { RunEnding } from '../../control/reports/write-report.ts';
import {
  decisionText,
  idsOf,
  isHold,
  type Decision,
  type Hold,
} from '../../core/decisions/decision.ts';
import {
  holdsOf,
  lackedBy,
  merged,
  standingFor,
  within,
  type Ledger,
} from '../../core/decisions/ledger.ts';
import type { Account } from '../../core/situation/answers.ts';
import { resumeCommand, subjectText } from '../../core/situation/commands.ts';
import { undoesRollbackText } from '../../core/situation/next-resume.ts';
import { standingText } from '../../core/situation/sentences.ts';
import { ownSituation } from '../../core/situation/situation.ts';
import type { Lifting, Operation } from '../messages.ts';
import { refuse } from './requests.ts';

export interface Deciding {
  /** The run's workflow id. */
  readonly subject: string;
  decisions: Ledger;
  news: number;
}

export type Decided = Readonly<Omit<Deciding, 'news'>>;

/**
 * The most holds of one kind. A resume accepts at most 20 ids, and must name every pause and stop
 * of its run.
 */
const mostHolds = 10;

/**
 * The ledger size at which pauses are refused. Each lift leaves a record, which a rollout sends to
 * all its parts.
 */
const mostRecords = 2_000;

/** An account shows only this many of the newest rollbacks and skips. */
const mostShown = 20;

/** The audit log's reason when a new workflow of an abandoned run ends at once. */
export const unliftedText = 'no request has named the earlier abandon';

/** Merges another copy into the run's ledger. @returns the records that are new */
export function learn(state: Deciding, copy: Ledger = []): Decision[] {
  const gained = copy.length === 0 ? [] : lackedBy(state.decisions, copy);
  if (gained.length === 0) return [];
  state.decisions = merged(state.decisions, copy);
  state.news += 1;
  return gained;
}

/** The pauses and stops of the run and of the rollouts that it belongs to. */
export function runHolds({ decisions, subject }: Decided): Hold[] {
  return holdsOf(decisions, subject);
}

export function isHeld(state: Decided): boolean {
  return runHolds(state).length > 0;
}

export function ownHolds(state: Decided): Hold[] {
  return runHolds(state).filter(({ subject }) => subject === state.subject);
}

/** The field of an account that lists the rollbacks and skips of the run and its parts. */
export function decidedOf({ decisions, subject }: Decided): Pick<Account, 'decided'> {
  const decided = standingFor(within(decisions, subject), subject)
    .filter((one) => !isHold(one) && one.kind !== 'abandoned')
    .slice(-mostShown);
  return decided.length === 0 ? {} : { decided };
}

/** The standing rollbacks, skips and abandons of the run and its parts, for the run's report. */
export function reportedDecisions({ decisions, subject }: Decided): Pick<RunEnding, 'decided'> {
  const decided = standingFor(within(decisions, subject), subject).filter((one) => !isHold(one));
  return decided.length === 0 ? {} : { decided };
}

/** Refuses a new hold if the run has too many, instead of dropping an earlier hold. */
export function requireRoom(state: Decided, kind: Hold['kind']): void {
  const standing = ownHolds(state).filter((hold) => hold.kind === kind).length;
  const isFull = kind === 'paused' && state.decisions.length >= mostRecords;
  if (standing < mostHolds && !isFull) return;
  const actual = isFull ? `it has had ${mostRecords} decisions` : `it is ${kind} ${standing} times`;
  refuse('hold.too-many', { subject: subjectText(state.subject), actual });
}

/**
 * The ids of the decisions that a resume ends: those that it names, or else its caller's own pauses
 * of this run. The ids are chosen when the request arrives, so the resume ends no later decision.
 * @param undoable the ids of the rollbacks of the run's parts that may be named
 */
export function endedBy(
  state: Decided,
  { lift, by }: Lifting & Pick<Operation, 'by'>,
  undoable: readonly string[] = [],
): string[] {
  if (lift !== undefined)
    return [...idsOf(runHolds(state)), ...undoable].filter((id) => lift.includes(id));
  return idsOf(ownHolds(state).filter((hold) => hold.kind === 'paused' && hold.by === by));
}

/**
 * Refuses a `--lift` that omits one of the run's own holds, or that ends no decision.
 * @param known.isRead the workflow has read the store's copy of the ledger
 */
export function requireNamed(
  state: Decided,
  { lift, mayNotUndo }: Lifting,
  { isRead = true, undoable = [] }: { isRead?: boolean; undoable?: readonly string[] } = {},
): void {
  if (lift === undefined) return;
  const subject = subjectText(state.subject);
  const refusal = (actual: string): never => refuse('run.held', { subject, actual });
  if (!isRead) refusal('it is still reading its pauses from the control store');
  const other = ownHolds(state).find(({ id }) => !lift.includes(id));
  if (other !== undefined) refusal(decisionText(other));
  if (lift.length > 0 && endedBy(state, { lift, by: '' }, undoable).length === 0)
    refusal('that was lifted already');
  if (mayNotUndo && undoable.some((id) => lift.includes(id)))
    refuse('auth.revival', { subject, reason: undoesRollbackText, actual: 'operate' });
}

/**
 * The accounts that show a decision, a failure, or a node that is or may be down. Each account
 * keeps only the holds of its own run.
 */
export function noteworthy(accounts: readonly Account[]): Account[] {
  return accounts.flatMap(({ startedMs: _startedMs, parent: _parent, ...given }) => {
    const holds = given.holds?.filter(({ subject }) => subject === given.subject);
    const account = { ...given, ...(holds && { holds }) };
    const isDecided = (account.decided ?? account.staysBack) !== undefined;
    return isEventful(account) || isDecided || account.ask !== undefined ? account : [];
  });
}

export function isEventful({ holds, abandon, isDown, hasFailed }: Account): boolean {
  return holds?.length !== 0 || Boolean(abandon) || isDown === true || hasFailed === true;
}

/**
 * Says who holds the run or its parts, and which command lifts the hold, in the same words as the
 * status.
 * @param known the run's holds, which its own account omits until the store has answered
 */
export function pauseAdvice(
  known: readonly Hold[],
  [own, ...parts]: readonly [Account, ...Account[]],
): { reason: string; next: string } {
  const accounts = [{ ...own, holds: known }, ...parts];
  const { subject, holds, next } = ownSituation(
    accounts.map(({ hasFailed: _hasFailed, abandon: _abandon, ...one }) => one),
  );
  return {
    reason: holds.map((hold) => standingText(hold, subject)).join('; ') || 'an operator paused it',
    next: next?.command ?? resumeCommand(subject, { lift: [] }),
  };
}
