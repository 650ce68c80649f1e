/**
 * A ledger is a copy of the decisions about one rollout or single migration. Each workflow and the
 * control store keep one, and a machine keeps the holds of its migration. Copies merge by union, so
 * neither their order of arrival nor the loss of one changes which decisions stand (OPS-16). Pure.
 */
import { isHold, type Decision, type Hold, type StandingKind } from './decision.ts';

export type Ledger = readonly Decision[];

/** Whether `part` is a part of `parent`. Both runs must belong to the same rollout. */
export function isAbove(parent: string, part: string): boolean {
  if (parent.startsWith('fleet/')) return part !== parent;
  return parent.startsWith('cluster/') && part.startsWith(`replica/${parent.slice(8)}/`);
}

function reaches({ subject }: Decision, run: string): boolean {
  return subject === run || isAbove(subject, run);
}

/**
 * The union of the copies, oldest first. The result omits an ended decision but keeps the record
 * that ended it, so that a late copy does not revive the decision.
 */
export function merged(...copies: readonly (Ledger | undefined)[]): Decision[] {
  const all = copies.flatMap((copy) => copy ?? []).toSorted(inOrder);
  const seen = new Set<string>();
  const distinct = all.filter(({ id }) => !seen.has(id) && seen.add(id));
  const enders = distinct.filter(({ ends }) => ends !== undefined);
  return distinct.filter(
    (one) =>
      !isEndedBy(enders, one, one.subject) &&
      !(one.isProvisional && distinct.some((other) => isOriginalOf(other, one))),
  );
}

/**
 * Orders records. Two copies of a record may differ in time or author, and every ledger must choose
 * the same copy.
 */
function inOrder(a: Decision, b: Decision): number {
  return (
    (a.atMs ?? 0) - (b.atMs ?? 0) ||
    Number(a.id > b.id) - Number(a.id < b.id) ||
    Number(a.isProvisional === true) - Number(b.isProvisional === true) ||
    Number(a.by > b.by) - Number(a.by < b.by)
  );
}

function isEndedBy(enders: Ledger, { id }: Decision, run: string): boolean {
  return enders.some((one) => one.ends?.includes(id) === true && reaches(one, run));
}

function isOriginalOf(original: Decision, copy: Decision): boolean {
  const { kind, by, reason, subject, atMs, isProvisional } = original;
  const isAlike = kind === copy.kind && by === copy.by && reason === copy.reason;
  return isAlike && !isProvisional && (subject === copy.subject || atMs === copy.atMs);
}

/** The records that a run needs: its own, and those of the rollouts that it belongs to. */
export function concerning(ledger: Ledger, run: string): Decision[] {
  return ledger.filter((one) => reaches(one, run));
}

/** The records about a run and its parts. */
export function within(ledger: Ledger, run: string): Decision[] {
  return ledger.filter(({ subject }) => subject === run || isAbove(run, subject));
}

/** The records of `ledger` that `copy` would gain by a merge. */
export function lackedBy(copy: Ledger, ledger: Ledger): Decision[] {
  const known = new Set(copy.map(({ id }) => id));
  return merged(copy, ledger).filter(({ id }) => !known.has(id));
}

/** The standing decisions about the run, its parents and its parts. */
export function standingFor(ledger: Ledger, run: string): Decision<StandingKind>[] {
  const enders = ledger.filter(({ ends }) => ends !== undefined);
  return ledger.filter((one): one is Decision<StandingKind> => {
    if (one.kind === 'lifted' || one.kind === 'passed') return false;
    if (reaches(one, run)) return !isEndedBy(enders, one, run);
    return isAbove(run, one.subject) && !isEndedBy(enders, one, one.subject);
  });
}

/** The standing decision of this kind about exactly this run; the first if there are several. */
export function standingOf<Kind extends StandingKind>(
  ledger: Ledger,
  kind: Kind,
  run: string,
): Decision<Kind> | undefined {
  return ledger.find(
    (one): one is Decision<Kind> =>
      one.kind === kind && one.subject === run && !isEndedBy(ledger, one, run),
  );
}

/**
 * The pauses and stops of the run and its parents. Stops come first, then the run's own pauses,
 * then its parents' pauses. Within each group, the newest comes first.
 */
export function holdsOf(ledger: Ledger, run: string): Hold[] {
  const rank = ({ kind, subject }: Hold): number =>
    kind === 'stopped' ? 0 : subject === run ? 1 : 2;
  return ledger
    .filter((one): one is Hold => isHold(one) && reaches(one, run) && !isEndedBy(ledger, one, run))
    .toReversed()
    .toSorted((a, b) => rank(a) - rank(b));
}
