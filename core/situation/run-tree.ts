/** The runs of one rollout as a tree: a fleet, its clusters, and their members. Pure. */
import { holdId, isInherited, type Authored, type Hold } from '../migration/holds.ts';
import {
  abandonOf,
  answered,
  causeOf,
  isLeftBy,
  isRunning,
  type Cause,
  type RunAnswers,
} from './answers.ts';

export interface StandingHold extends Authored {
  readonly subject: string;
  readonly kind: Hold['kind'] | 'abandoned';
  readonly id: string;
}

export interface Run {
  readonly subject: string;
  readonly answers: RunAnswers;
  readonly isRunning: boolean;
  /** Why it is interrupted; null if it is running or has ended. */
  readonly cause: Cause | null;
  /** The rollouts that it belongs to, the outermost first. */
  readonly parents: readonly Run[];
  /** Its clusters, and then all members' migrations. */
  readonly parts: Run[];
  /** The parent that controls it; null if the parent has ended or has left it to continue alone. */
  readonly steeredBy: Run | null;
  readonly abandon: StandingHold | null;
  /** The pauses and stops that were requested for this run itself. */
  readonly holds: readonly StandingHold[];
  /** It is paused or stopped, if only by a pause that its parent has passed on. */
  readonly isPaused: boolean;
}

const levels: readonly string[] = ['fleet', 'cluster', 'replica'];

/** Whether the second of two runs of one rollout is a part of the first. */
export function isAbove(parent: string, part: string): boolean {
  if (parent.startsWith('fleet/')) return part !== parent;
  return parent.startsWith('cluster/') && part.startsWith(`replica/${parent.slice(8)}/`);
}

/** Builds the tree in one pass, and returns the run with this subject. */
export function treeOf(subject: string, given: readonly RunAnswers[]): Run {
  const isListed = given.some((one) => one.subject === subject);
  const all = isListed ? given : [...given, { subject }];
  const runs = new Map<string, Run>();
  let fleet: Run | undefined;
  for (const answers of all.toSorted(inOrder)) {
    const [kind, name] = answers.subject.split('/');
    const cluster = kind === 'replica' ? runs.get(`cluster/${name}`) : undefined;
    const run = runOf(answers, cluster ?? fleet);
    for (const parent of run.parents) parent.parts.push(run);
    if (kind === 'fleet') fleet = run;
    if (!runs.has(run.subject)) runs.set(run.subject, run);
  }
  return runs.get(subject) ?? runOf({ subject }, undefined);
}

/** The sources answer in any order, which must not change a situation. */
function inOrder(a: RunAnswers, b: RunAnswers): number {
  return levelOf(a) - levelOf(b) || Number(a.subject > b.subject) - Number(a.subject < b.subject);
}

function levelOf({ subject }: RunAnswers): number {
  return levels.indexOf(subject.slice(0, subject.indexOf('/')));
}

function runOf(answers: RunAnswers, parent: Run | undefined): Run {
  const { subject } = answers;
  const steeredBy = parent !== undefined && steers(parent, answers) ? parent : null;
  const standing = (hold: Omit<StandingHold, 'subject' | 'id'>): StandingHold => ({
    ...hold,
    subject,
    id: holdId(hold),
  });
  const abandon = abandonOf(answers);
  const holds = knownHolds(answers);
  return {
    subject,
    answers,
    isRunning: isRunning(answers),
    cause: causeOf(answers),
    parents: parent === undefined ? [] : [...parent.parents, parent],
    parts: [],
    steeredBy,
    abandon: abandon === undefined ? null : standing({ ...abandon, kind: 'abandoned' }),
    // A pause that a rollout has passed on counts as the run's own once that rollout is gone.
    holds: holds.filter((hold) => !isInherited(hold) || steeredBy === null).map(standing),
    isPaused: holds.length > 0,
  };
}

/** An interrupted parent steers its parts again when it continues. */
function steers(parent: Run, part: RunAnswers): boolean {
  return parent.isRunning || (parent.cause !== null && !isLeftBy(parent.cause, part));
}

function knownHolds(run: RunAnswers): readonly Hold[] {
  const hasEnded = !isRunning(run) && causeOf(run) === null;
  if (hasEnded) return [];
  if (run.own?.holds !== undefined) return run.own.holds;
  const known = holdsWithoutWorkflow(run);
  const isKnown = ({ kind, by }: Hold): boolean =>
    known.some((one) => one.kind === kind && one.by === by);
  return [...(run.kept ?? []).filter((hold) => !isKnown(hold)), ...known];
}

/** The holds of a run whose own workflow has not answered, from the best source that has. */
function holdsWithoutWorkflow({ workflow, reported, record, stored }: RunAnswers): readonly Hold[] {
  const isOnlyReported = workflow === undefined;
  if (isOnlyReported && reported?.holds !== undefined) return reported.holds;
  const onMachine = answered(record)?.holds;
  const inStore = answered(stored)?.holds;
  if (onMachine === undefined) return inStore ?? reported?.holds ?? [];
  // A single migration comes back with a pause that either its machine or the store has.
  return onMachine.length > 0 ? onMachine : (inStore ?? []);
}
