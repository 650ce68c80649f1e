/**
 * The situation of a run, its parents and its parts (OPS-16). Every status, `orphans`, the answer
 * to `resume`, the API's check of the role and the notifications all use this situation. Pure.
 */
import {
  idsOf,
  isHold,
  type Authored,
  type Decision,
  type StandingKind,
} from '../decisions/decision.ts';
import { isAbove, merged, standingFor } from '../decisions/ledger.ts';
import type { MachineNotes } from '../migration/machine-notes.ts';
import { answered, type Account, type Cause, type RunAnswers } from './answers.ts';
import { resumeCommand, subjectText } from './commands.ts';
import { continuesByItself, nextResume, whyApproval, type NextResume } from './next-resume.ts';
import { treeOf, type Run, type StandingHold } from './run-tree.ts';

export { isAbove, type NextResume, type StandingHold };

export interface Answers {
  /** The workflow id of the run that was asked about. */
  readonly subject: string;
  /** The answers about that run, and about its parents, parts and siblings in the same rollout. */
  readonly runs: readonly RunAnswers[];
}

export interface Decided extends Decision<StandingKind> {
  /** The resume that undoes the decision. Absent while no resume can undo it. */
  readonly command?: string;
}

export interface Situation {
  readonly subject: string;
  /** The requested run comes first. Parts with nothing to report may be missing. */
  readonly runs: readonly {
    readonly subject: string;
    readonly state: 'running' | 'ended' | 'interrupted';
    readonly cause: Cause | null;
    /** Who terminated the run's workflow, and why. */
    readonly termination?: Authored;
  }[];
  readonly startedMs: number | null;
  /** The replicas whose nodes the run has stopped, and that do not serve. */
  readonly down: readonly string[];
  /** The replicas whose agents have not answered, and the rollouts whose replicas are unknown. */
  readonly unchecked: readonly string[];
  /** The replicas whose agents cannot see whether their nodes run. Absent if there are none. */
  readonly unseen?: readonly string[];
  /** Why the store may have forgotten a hold of an interrupted rollout. */
  readonly store: 'silent' | 'restored' | null;
  /** Abandons come first, and then the holds from the fleet downwards. */
  readonly holds: readonly StandingHold[];
  /** The rollbacks and skips that people have requested. Absent if there are none. */
  readonly decided?: readonly Decided[];
  /** The local pauses and the failed rescues that the machines report. */
  readonly machines?: readonly (MachineNotes & { readonly subject: string })[];
  /** The actions that happen without an operator, and the automatic starts that were given up. */
  readonly automatic: readonly {
    readonly subject: string;
    readonly action: 'continue' | 'rescue' | 'start-repeated' | 'start-given-up';
  }[];
  /** The resume that an interruption or a hold needs. It is safe to repeat. */
  readonly next: NextResume | null;
  /** As {@link NextResume.approval}, for any resume of the run itself. */
  readonly approval: string | null;
}

/** What a resume has done, and what still stands. */
export interface Resumed extends Pick<
  Situation,
  'holds' | 'decided' | 'down' | 'unchecked' | 'store'
> {
  readonly did: 'continued' | 'resumed' | 'nothing';
  readonly lifted: readonly StandingHold[];
  readonly undone?: readonly Decided[];
}

export function situationOf({ subject, runs }: Answers): Situation {
  const run = treeOf(subject, runs);
  const withParts = [run, ...run.parts];
  const fromTop = [...run.parents, ...withParts];
  const machines = withParts.flatMap(notesOf);
  const decided = decidedOf(subject, fromTop);
  const unseen = withParts.filter(({ answers }) => answered(answers.record)?.isUnseen).map(nameOf);
  return {
    subject,
    runs: [run, ...run.parents, ...run.parts].flatMap(stateOf),
    startedMs: startedMsOf(run.answers),
    down: withParts.filter(isDown).map(nameOf),
    unchecked: withParts.filter(isUnchecked).map(nameOf),
    ...(unseen.length > 0 && { unseen }),
    store: fromTop.map(doubtOfStore).find((doubt) => doubt !== null) ?? null,
    holds: [...fromTop.flatMap(({ abandon }) => abandon ?? []), ...holdsAround(run)],
    ...(decided.length > 0 && { decided }),
    ...(machines.length > 0 && { machines }),
    automatic: withParts.flatMap(automaticOf),
    next: nextResume(run),
    approval: whyApproval(run),
  };
}

/**
 * The abandons that the next resume names. Empty if that resume lifts a pause, or undoes no
 * abandon.
 */
export function abandonsToUndo({ holds, next }: Pick<Situation, 'holds' | 'next'>): StandingHold[] {
  return holds.filter(({ kind, id }) => kind === 'abandoned' && next?.lift?.includes(id));
}

/**
 * The situation as a running workflow knows it.
 * @param accounts the workflow's own account comes first
 */
export function ownSituation([own = { subject: '' }, ...parts]: readonly Account[]): Situation {
  const { subject } = own;
  const reported = parts.map((one) => ({ subject: one.subject, reported: one }));
  return situationOf({ subject, runs: [{ subject, own }, ...reported] });
}

/**
 * The holds of a run, its parents and its parts. The parts of an abandoned rollout keep its holds
 * as their own, but the rollout's resume lifts those too, so they are listed once.
 */
function holdsAround(run: Run): StandingHold[] {
  const above = [...run.parents, run].flatMap(({ holds }) => holds);
  const ofParts = run.parts.flatMap((part) => {
    const rollouts = part.parents.slice(run.parents.length);
    const listed = idsOf(rollouts.flatMap(({ holds }) => holds));
    return part.holds.filter(({ id }) => !listed.includes(id));
  });
  return [...above, ...ofParts];
}

function decidedOf(subject: string, runs: readonly Run[]): Decided[] {
  const copies = runs.flatMap(({ answers: { own, reported, kept } }) =>
    own?.holds === undefined ? [reported?.decided, kept] : [own.decided],
  );
  return standingFor(merged(...copies), subject)
    .filter((one) => !isHold(one) && one.kind !== 'abandoned')
    .map((one) => {
      const part = runs.find(({ answers }) => answers.reported?.staysBack === one.id);
      const parent = part?.parents.at(-1)?.subject;
      return parent ? { ...one, command: resumeCommand(parent, { lift: [one.id] }) } : one;
    });
}

function nameOf({ subject }: Run): string {
  return subjectText(subject);
}

function notesOf({ subject, answers }: Run): NonNullable<Situation['machines']> {
  const { notes } = answered(answers.record) ?? {};
  return notes === undefined ? [] : [{ ...notes, subject }];
}

function isMigration({ subject }: Run): boolean {
  return subject.startsWith('replica/');
}

/** Empty for a run that no source knows, such as a member that has not begun. */
function stateOf({ subject, cause, isRunning, answers }: Run): Situation['runs'] {
  const { workflow, record, stored } = answers;
  const termination = cause === 'terminated' ? workflow?.termination : undefined;
  if (cause !== null)
    return [{ subject, state: 'interrupted', cause, ...(termination && { termination }) }];
  const isKnown =
    workflow !== null || answered(record)?.migration === 'ended' || answered(stored) !== undefined;
  return isKnown ? [{ subject, state: isRunning ? 'running' : 'ended', cause }] : [];
}

function startedMsOf({ own, stored, record, reported }: RunAnswers): number | null {
  const first = answered(stored)?.firstStartedMs ?? answered(record)?.startedMs;
  return own?.startedMs ?? first ?? reported?.startedMs ?? null;
}

/**
 * Whether the node is down. The machine's record takes precedence, and a workflow's account counts
 * only while the workflow runs.
 */
function isDown({ isRunning, answers: { record, own, reported } }: Run): boolean {
  const account = isRunning ? (own ?? reported) : undefined;
  return (answered(record) ?? account)?.isDown === true;
}

/**
 * Whether the run is a migration whose agent has not answered or cannot tell if the node is down,
 * or a rollout whose members are unknown.
 */
function isUnchecked(run: Run): boolean {
  const { record, stored, own, reported, workflow } = run.answers;
  if (isMigration(run)) return record === 'silent' || (record?.isSilent === true && !isDown(run));
  if (run.parts.length > 0) return false;
  const isOnlyReported = workflow === undefined;
  if (isOnlyReported) return (own ?? reported)?.holds === undefined;
  return run.cause !== null && answered(stored) === undefined;
}

/**
 * Why the store may lack a hold of the run. Only an interrupted rollout depends on the store,
 * because a migration's pause is stored on its machine.
 */
function doubtOfStore(run: Run): Situation['store'] {
  if (isMigration(run) || run.cause === null) return null;
  const { stored } = run.answers;
  if (stored === 'silent') return 'silent';
  return stored === null || stored?.isRestored === true ? 'restored' : null;
}

function automaticOf(run: Run): Situation['automatic'] {
  const { subject, cause, answers } = run;
  if (continuesByItself(run)) return [{ subject, action: 'continue' }];
  if (awaitsRescue(run)) return [{ subject, action: 'rescue' }];
  const { start } = answers.own ?? answers.reported ?? {};
  const hasFailedToStart = cause === null && start !== undefined && isDown(run);
  return hasFailedToStart ? [{ subject, action: `start-${start}` }] : [];
}

/** A stopped node starts again if its migration or its rollout has no workflow (AVAIL-6). */
function awaitsRescue({ cause, steeredBy, answers }: Run): boolean {
  const ofRollout = steeredBy?.cause ?? null;
  // A running member of an abandoned rollout waits for its own operators instead.
  const isAlone = cause !== null || (ofRollout !== null && ofRollout !== 'abandoned');
  return isAlone && answered(answers.record)?.awaitsRescue === true;
}
