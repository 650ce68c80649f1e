/** The runs of one rollout as a tree: a fleet, its clusters, and their members. Pure. */
import { isPlaceholder, type Authored, type Decision, type Hold } from '../decisions/decision.ts';
import { holdsOf, merged, type Ledger } from '../decisions/ledger.ts';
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
}

const levels: readonly string[] = ['fleet', 'cluster', 'replica'];

/** Builds the tree in one pass, and returns the run with this subject. */
export function treeOf(subject: string, given: readonly RunAnswers[]): Run {
  const isListed = given.some((one) => one.subject === subject);
  const all = isListed ? given : [...given, { subject }];
  const stored = merged(...all.map(({ kept }) => kept));
  const passedOn = merged(all.flatMap(parentsHolds));
  const runs = new Map<string, Run>();
  let fleet: Run | undefined;
  for (const answers of all.toSorted(inOrder)) {
    const [kind, name] = answers.subject.split('/');
    const cluster = kind === 'replica' ? runs.get(`cluster/${name}`) : undefined;
    const fromParts = passedOn.filter((hold) => hold.subject === answers.subject);
    const run = runOf(answers, cluster ?? fleet, [...stored, ...fromParts]);
    for (const parent of run.parents) parent.parts.push(run);
    if (kind === 'fleet') fleet = run;
    if (!runs.has(run.subject)) runs.set(run.subject, run);
  }
  return runs.get(subject) ?? runOf({ subject }, undefined, []);
}

/** A part may have a new hold of its rollout before the store has it. */
function parentsHolds({ subject, own, record }: RunAnswers): Hold[] {
  const holds = own?.holds ?? answered(record)?.holds ?? [];
  return holds.filter((hold) => hold.subject !== subject && !isPlaceholder(hold));
}

/** The sources answer in any order, which must not change a situation. */
function inOrder(a: RunAnswers, b: RunAnswers): number {
  return levelOf(a) - levelOf(b) || Number(a.subject > b.subject) - Number(a.subject < b.subject);
}

function levelOf({ subject }: RunAnswers): number {
  return levels.indexOf(subject.slice(0, subject.indexOf('/')));
}

function runOf(answers: RunAnswers, parent: Run | undefined, stored: Ledger): Run {
  const { subject } = answers;
  const steeredBy = parent !== undefined && steers(parent, answers) ? parent : null;
  const standing = ({
    id,
    kind,
    by,
    reason,
    atMs,
  }: Decision<StandingHold['kind']>): StandingHold => ({
    id,
    kind,
    subject,
    by,
    reason,
    ...(atMs !== undefined && { atMs }),
  });
  const abandon = abandonOf(answers);
  return {
    subject,
    answers,
    isRunning: isRunning(answers),
    cause: causeOf(answers),
    parents: parent === undefined ? [] : [...parent.parents, parent],
    parts: [],
    steeredBy,
    abandon: abandon === undefined ? null : standing(abandon),
    holds: knownHolds(answers, stored)
      .filter((hold) => hold.subject === subject || !isShownAbove(hold, steeredBy))
      .map(standing),
  };
}

/** An interrupted parent steers its parts again when it continues. */
function steers(parent: Run, part: RunAnswers): boolean {
  return parent.isRunning || (parent.cause !== null && !isLeftBy(parent.cause, part));
}

/** A rollout's hold counts as its part's own once no rollout that has it steers that part. */
function isShownAbove(hold: Hold, parent: Run | null): boolean {
  if (parent === null) return false;
  const isShown = isPlaceholder(hold) || parent.holds.some(({ id }) => id === hold.id);
  return isShown || isShownAbove(hold, parent.steeredBy);
}

function knownHolds(run: RunAnswers, stored: Ledger): readonly Hold[] {
  const { subject, own, record, reported } = run;
  const hasEnded = !isRunning(run) && causeOf(run) === null;
  if (hasEnded) return [];
  // A parent's last report may be older than what the machine has.
  const copy = answered(record)?.holds ?? reported?.holds;
  return own?.holds ?? holdsOf(merged(stored, copy), subject);
}
