/**
 * Chooses the resume that a run needs, and the role that this resume requires. Each function is one
 * case of docs/operate/resume.md. Pure.
 */
import { idsOf } from '../decisions/decision.ts';
import { answered } from './answers.ts';
import { resumeCommand, type ResumeForm } from './commands.ts';
import type { Run } from './run-tree.ts';

export interface NextResume extends ResumeForm {
  readonly subject: string;
  readonly command: string;
  /** Why the resume needs the role `approve`; null if `operate` is enough (AUTH-1). */
  readonly approval: string | null;
}

export const undoesRollbackText = 'a person has rolled that back';

/** A resume, and the run that it is sent to. */
interface Resume extends ResumeForm {
  readonly run: Run;
}

/** A resume for the run or its parents takes precedence over a resume for one of its parts. */
export function nextResume(run: Run): NextResume | null {
  const found = resumeFor(run) ?? toContinueParent(run) ?? resumeForPart(run);
  if (found === null) return null;
  const { run: target, ...form } = found;
  const { subject } = target;
  const undoes = target.parts.some((part) => form.lift?.includes(staysBack(part) ?? ''));
  const approval = undoes ? undoesRollbackText : whyApproval(target);
  return { subject, ...form, command: resumeCommand(subject, form), approval };
}

/** Whether an interrupted run gets a new workflow from its running parent, without a request. */
export function continuesByItself(run: Run): boolean {
  return run.cause !== null && resumeFor(run) === null;
}

function resumeFor(run: Run): Resume | null {
  return run.cause === null ? toLift(run) : toContinue(run);
}

/**
 * Chooses the resume for an interrupted run, which continues together with its interrupted parents.
 */
function toContinue(run: Run): Resume | null {
  const outermost = outermostInterrupted(run);
  const lift = abandonIds(outermost);
  const continueIt = lift.length > 0 ? { run, lift } : { run, ifInterrupted: true };
  const runningParent = outermost.steeredBy;
  if (runningParent === null) return continueIt;
  // A held parent restarts no part, so the parent needs its resume first.
  const ofParent = resumeFor(runningParent);
  if (ofParent !== null) return ofParent;
  // A running parent starts a lost part again by itself, but a failed part only on request.
  return outermost.answers.reported?.hasFailed === true ? continueIt : null;
}

/** The most ids that one request accepts. */
const mostIds = 20;

/** A resume names every abandon that it undoes: that of the run, and those of its parts. */
function abandonIds({ abandon, parts }: Run): string[] {
  const ofParts = idsOf(parts.flatMap((part) => part.abandon ?? [])).toSorted();
  return [...new Set([...(abandon ? [abandon.id] : []), ...ofParts])].slice(0, mostIds);
}

/**
 * Chooses the resume that continues a running part's interrupted parent, without which the part
 * gets no permission. The part of an abandoned parent needs no such resume.
 */
function toContinueParent({ isRunning, steeredBy: parent }: Run): Resume | null {
  if (!isRunning || parent?.cause == null || parent.cause === 'abandoned') return null;
  return toContinue(parent);
}

/** The run whose workflow must be started in order to continue `run`. */
function outermostInterrupted(run: Run): Run {
  const parent = run.steeredBy;
  return run.isRunning || parent === null || parent.isRunning ? run : outermostInterrupted(parent);
}

/** A pause or a stop is lifted on the run for which it was requested, the outermost run first. */
function toLift(run: Run): Resume | null {
  const target = outermostHeld(run);
  if (target === null) return null;
  // Only a workflow can lift a hold, so an interrupted run continues first.
  if (!target.isRunning) return resumeFor(target);
  return { run: target, lift: target.holds.map(({ id }) => id) };
}

function outermostHeld(run: Run): Run | null {
  const above = run.steeredBy && outermostHeld(run.steeredBy);
  return above ?? (run.holds.length > 0 ? run : null);
}

/** Chooses an interrupted part first, then a failed one, a held one, and a rolled-back member. */
function resumeForPart(run: Run): Resume | null {
  const stuck = run.parts.find((part) => part.cause !== null && !continuesByItself(part));
  if (stuck !== undefined) return hasFailedSibling(stuck) ? { run, lift: [] } : resumeFor(stuck);
  const held = run.parts.filter(({ holds }) => holds.length > 0);
  const back = run.parts.filter((part) => part.subject.startsWith('replica/') && staysBack(part));
  if (held.length + back.length === 0) return null;
  if (hasFailureBesides(run, [...held, ...back])) return { run, lift: [] };
  return held[0] === undefined ? toUndoRollback(back) : resumeFor(held[0]);
}

function staysBack({ answers }: Run): string | undefined {
  return answers.reported?.staysBack;
}

/** A rolled-back member's migration has ended, so the resume is sent to the member's cluster. */
function toUndoRollback([member]: readonly Run[]): Resume | null {
  const [cluster, id] = [member?.parents.at(-1), member && staysBack(member)];
  if (id === undefined || cluster?.subject.startsWith('cluster/') !== true) return null;
  return resumeFor(cluster) ?? { run: cluster, lift: [id] };
}

/**
 * Whether another member of the cluster has failed, and so may block this member. A resume of the
 * cluster then continues both members.
 */
function hasFailedSibling({ subject, steeredBy: cluster }: Run): boolean {
  if (!subject.startsWith('replica/') || cluster?.isRunning !== true) return false;
  if (resumeFor(cluster) !== null) return false;
  return cluster.parts.some(
    (part) =>
      part.isRunning && part.holds.length === 0 && part.answers.reported?.hasFailed === true,
  );
}

/**
 * Whether some part has failed that is not in `held`, and is neither above nor below a run in
 * `held`.
 */
function hasFailureBesides(run: Run, held: readonly Run[]): boolean {
  const affected = new Set(held.flatMap((part) => [...part.parents, part, ...part.parts]));
  return run.parts.some((part) => part.answers.reported?.hasFailed === true && !affected.has(part));
}

/**
 * Says why a resume needs the role `approve`, or returns null. Continuing a run also restarts its
 * abandoned parts, which needs that role.
 */
export function whyApproval(run: Run): string | null {
  const outermost = outermostInterrupted(run);
  if (outermost.abandon !== null || run.abandon !== null) return 'it was abandoned';
  if (outermost.cause === null) return null;
  if (outermost.parts.some(({ abandon }) => abandon !== null)) return 'a part of it was abandoned';
  const stored = answered(outermost.answers.stored);
  const knowsEveryAbandon = stored !== undefined && stored.isRestored !== true;
  return knowsEveryAbandon ? null : 'the control store does not show that nobody abandoned it';
}
