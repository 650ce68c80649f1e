/**
 * The situation of a run, its parents and its parts (OPS-16). Every status, `orphans`, the answer
 * to `resume`, the API's check of the role and the notifications take it from here. Pure.
 */
import { holdId, isInherited, type Authored, type Hold } from '../migration/holds.ts';
import {
  abandonOf,
  answered,
  causeOf,
  isLeftBy,
  isRunning,
  type Account,
  type Cause,
  type RunAnswers,
} from './answers.ts';
import { resumeCommand, subjectText, type ResumeForm } from './commands.ts';

export interface Answers {
  /** The workflow id of the run that was asked about. */
  readonly subject: string;
  /** That run, and those of one rollout that are above, below or beside it. */
  readonly runs: readonly RunAnswers[];
}

export interface StandingHold extends Authored {
  readonly subject: string;
  readonly kind: Hold['kind'] | 'abandoned';
  readonly id: string;
}

export interface NextResume extends ResumeForm {
  readonly subject: string;
  readonly command: string;
  /** Why it needs the role `approve`; null if `operate` is enough (AUTH-1). */
  readonly approval: string | null;
}

export interface Situation {
  readonly subject: string;
  /** The run comes first. Parts that need no mention may be missing. */
  readonly runs: readonly {
    readonly subject: string;
    readonly state: 'running' | 'ended' | 'interrupted';
    readonly cause: Cause | null;
  }[];
  readonly startedMs: number | null;
  /** The replicas whose nodes the run has stopped, and that do not serve. */
  readonly down: readonly string[];
  /** The replicas whose agents have not answered, and the rollouts whose replicas are unknown. */
  readonly unchecked: readonly string[];
  /** Why the store may have forgotten a hold of an interrupted rollout. */
  readonly store: 'silent' | 'restored' | null;
  /** Abandons come first, and then the holds from the fleet downwards. */
  readonly holds: readonly StandingHold[];
  /** What happens without an operator, and what has ceased to. */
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
export interface Resumed extends Pick<Situation, 'holds' | 'down' | 'unchecked' | 'store'> {
  readonly did: 'continued' | 'resumed' | 'nothing';
  readonly lifted: readonly StandingHold[];
}

export function situationOf({ subject, runs: given }: Answers): Situation {
  const runs = given.toSorted((a, b) => depthOf(a.subject) - depthOf(b.subject));
  const run = runs.find((one) => one.subject === subject) ?? { subject };
  const parts = runs.filter((one) => isAbove(subject, one.subject));
  const above = runs.filter((one) => isAbove(one.subject, subject));
  const [own, shown] = [
    [run, ...parts],
    [...above, run, ...parts],
  ];
  const names = (holds: (one: RunAnswers) => boolean): string[] =>
    own.filter(holds).map((one) => subjectText(one.subject));
  return {
    subject,
    runs: [run, ...above, ...parts].flatMap(stateOf),
    startedMs: startedMsOf(run),
    down: names(isDown),
    unchecked: names((one) => isUnchecked(runs, one)),
    store: shown.map(doubtOfStore).find((doubt) => doubt !== null) ?? null,
    holds: [...shown.flatMap(standingAbandon), ...shown.flatMap((one) => holdsOf(runs, one))],
    automatic: own.flatMap((one) => automaticOf(runs, one)),
    next: resumeOf(runs, run) ?? resumeOfPart(runs, run, parts),
    approval: approvalOf(runs, run),
  };
}

/** The situation as a running workflow knows it. @param accounts its own first */
export function ownSituation([own = { subject: '' }, ...parts]: readonly Account[]): Situation {
  const { subject } = own;
  const reported = parts.map((one) => ({ subject: one.subject, reported: one }));
  return situationOf({ subject, runs: [{ subject, own }, ...reported] });
}

type Runs = readonly RunAnswers[];

function depthOf(subject: string): number {
  return ['fleet', 'cluster', 'replica'].indexOf(subject.slice(0, subject.indexOf('/')));
}

/** Whether the second of two runs of one rollout is a part of the first. */
export function isAbove(parent: string, part: string): boolean {
  if (parent.startsWith('fleet/')) return part !== parent;
  return parent.startsWith('cluster/') && part.startsWith(`replica/${parent.slice(8)}/`);
}

/** The run, and then each rollout above it that still steers it. */
function lineOf(runs: Runs, run: RunAnswers): RunAnswers[] {
  const parent = runs.findLast((one) => isAbove(one.subject, run.subject));
  if (parent === undefined) return [run];
  const cause = causeOf(parent);
  const steers = isRunning(parent) || (cause !== null && !isLeftBy(cause, run));
  return steers ? [run, ...lineOf(runs, parent)] : [run];
}

/** The outermost run that gets a workflow when this one continues, and its running parent. */
function continuedWith(runs: Runs, run: RunAnswers): [RunAnswers, RunAnswers | undefined] {
  const line = lineOf(runs, run);
  const at = line.findIndex(isRunning);
  return [(at === -1 ? line.at(-1) : line[at - 1]) ?? run, line[at]];
}

function stateOf(run: RunAnswers): Situation['runs'] {
  const { subject, workflow, record } = run;
  const cause = causeOf(run);
  if (cause !== null) return [{ subject, state: 'interrupted', cause }];
  const isUnknown = workflow === null && answered(record)?.migration !== 'ended';
  if (isUnknown && answered(run.stored) === undefined) return [];
  return [{ subject, state: isRunning(run) ? 'running' : 'ended', cause }];
}

function startedMsOf({ own, stored, record, reported }: RunAnswers): number | null {
  const first = answered(stored)?.firstStartedMs ?? answered(record)?.startedMs;
  return own?.startedMs ?? first ?? reported?.startedMs ?? null;
}

function isDown(run: RunAnswers): boolean {
  const said = isRunning(run) ? (run.own ?? run.reported) : undefined;
  return (answered(run.record) ?? said)?.isDown === true;
}

function isUnchecked(runs: Runs, run: RunAnswers): boolean {
  const { subject, record, stored, own, reported, workflow } = run;
  if (subject.startsWith('replica/')) return record === 'silent';
  if (runs.some((one) => isAbove(subject, one.subject))) return false;
  if (workflow === undefined) return (own ?? reported)?.holds === undefined;
  return causeOf(run) !== null && answered(stored) === undefined;
}

/** A migration's pause is stored on its machine. */
function doubtOfStore(run: RunAnswers): Situation['store'] {
  const { subject, stored } = run;
  if (subject.startsWith('replica/') || causeOf(run) === null) return null;
  if (stored === 'silent') return stored;
  return stored === null || stored?.isRestored === true ? 'restored' : null;
}

function standingAbandon(run: RunAnswers): StandingHold[] {
  const abandon = abandonOf(run);
  return abandon === undefined ? [] : [standing(run, { ...abandon, kind: 'abandoned' })];
}

function standing(run: RunAnswers, hold: Omit<StandingHold, 'subject' | 'id'>): StandingHold {
  return { ...hold, subject: run.subject, id: holdId(hold) };
}

function knownHolds(run: RunAnswers): readonly Hold[] {
  if (!isRunning(run) && causeOf(run) === null) return [];
  const [recorded, stored] = [answered(run.record)?.holds, answered(run.stored)?.holds];
  const said = run.own?.holds ?? (run.workflow === undefined ? run.reported?.holds : undefined);
  // A single migration comes back with a pause that either of the two has.
  if (said === undefined && recorded?.length === 0) return stored ?? [];
  return said ?? recorded ?? stored ?? run.reported?.holds ?? [];
}

/** A pause that a rollout has passed on counts as the run's own once that rollout is gone. */
function holdsOf(runs: Runs, run: RunAnswers): StandingHold[] {
  return knownHolds(run)
    .filter((hold) => !isInherited(hold) || lineOf(runs, run).length === 1)
    .map((hold) => standing(run, hold));
}

function automaticOf(runs: Runs, run: RunAnswers): Situation['automatic'] {
  const { subject, own, reported } = run;
  const isInterrupted = causeOf(run) !== null;
  if (isInterrupted && resumeOf(runs, run) === null) return [{ subject, action: 'continue' }];
  const steering = isInterrupted ? run : lineOf(runs, run)[1];
  const cause = steering === undefined ? null : causeOf(steering);
  // A running member of an abandoned rollout waits for its own operators instead.
  const isAlone = isInterrupted || (cause !== null && cause !== 'abandoned');
  if (isAlone && answered(run.record)?.awaitsRescue) return [{ subject, action: 'rescue' }];
  if (isInterrupted) return [];
  const { start } = own ?? reported ?? {};
  return start !== undefined && isDown(run) ? [{ subject, action: `start-${start}` }] : [];
}

/** The resume that the run itself waits for. */
function resumeOf(runs: Runs, run: RunAnswers): NextResume | null {
  const line = lineOf(runs, run);
  if (causeOf(run) !== null) {
    const [outermost, parent] = continuedWith(runs, run);
    const isAsked = parent === undefined || outermost.reported?.hasFailed === true;
    const own = isAsked ? resume(runs, run, { ifInterrupted: true }) : null;
    return (parent && resumeOf(runs, parent)) ?? own;
  }
  const held = line.findLast((one) => holdsOf(runs, one).length > 0);
  // Its rollout is not held, but has not taken back the pause that it passed on.
  const next = held ?? line[line.findIndex((one) => knownHolds(one).length === 0)];
  if (next === undefined || (next === run && held === undefined)) return null;
  if (!isRunning(next)) return resumeOf(runs, next);
  return resume(runs, next, { lift: holdsOf(runs, next).map(({ id }) => id) });
}

/** A failure that nobody holds comes before the pause of another part. */
function resumeOfPart(runs: Runs, run: RunAnswers, parts: Runs): NextResume | null {
  const stuck = parts.find((one) => causeOf(one) !== null && resumeOf(runs, one) !== null);
  if (stuck !== undefined) return resumeOf(runs, stuck);
  const held = parts.filter((one) => holdsOf(runs, one).length > 0);
  const isFree = ({ subject }: RunAnswers): boolean =>
    held.every(
      ({ subject: other }) =>
        other !== subject && !isAbove(other, subject) && !isAbove(subject, other),
    );
  if (held[0] === undefined) return null;
  const hasFailure = parts.some((one) => one.reported?.hasFailed === true && isFree(one));
  return hasFailure ? resume(runs, run, { lift: [] }) : resumeOf(runs, held[0]);
}

function resume(runs: Runs, run: RunAnswers, form: ResumeForm): NextResume {
  const { subject } = run;
  const command = resumeCommand(subject, form);
  return { subject, ...form, command, approval: approvalOf(runs, run) };
}

/** Any resume starts the abandoned parts of its run again. */
function approvalOf(runs: Runs, run: RunAnswers): string | null {
  const [outermost] = continuedWith(runs, run);
  if (abandonOf(outermost) !== undefined || abandonOf(run) !== undefined) return 'it was abandoned';
  const parts = runs.filter((one) => isAbove(outermost.subject, one.subject));
  if (parts.some((one) => abandonOf(one) !== undefined)) return 'a part of it was abandoned';
  const stored = answered(outermost.stored);
  const isKnown = causeOf(outermost) === null || (stored !== undefined && !stored.isRestored);
  return isKnown ? null : 'the control store does not show that nobody abandoned it';
}
