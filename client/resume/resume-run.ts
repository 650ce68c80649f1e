/** Carries out every form of resume, and reports what the resume did (OPS-16). */
import { idsOf } from '../../core/decisions/decision.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { rolloutIdOf } from '../../core/ids.ts';
import { resumeCommand, subjectText, type ResumeForm } from '../../core/situation/commands.ts';
import { standingText } from '../../core/situation/sentences.ts';
import {
  abandonsToUndo,
  isAbove,
  situationOf,
  type Resumed,
  type Situation,
  type StandingHold,
} from '../../core/situation/situation.ts';
import { interruptionIn, mayBeInterrupted } from '../../core/view/interruption.ts';
import type { Accepted, Lifting } from '../../workflows/messages.ts';
import type { RunSubject } from '../run-names.ts';
import { lastAccounts, requireNamed } from './abandoned-run.ts';
import { findInterrupted, outermost, type InterruptedRun } from './find-interrupted.ts';
import { readAnswers, readSituation } from './read-situation.ts';
import { askingOnce, type RunSources } from './run-sources.ts';

export interface ResumeRequest extends ResumeForm {
  /** If false, a run that needs the role `approve` is not continued. The API sets it (AUTH-1). */
  readonly mayUndoAbandon?: boolean;
  /** For a fleet, the clusters to migrate again although a person has rolled them back. */
  readonly clusters?: readonly string[];
  /** A migration's machine, if neither Temporal nor the control store knows it. */
  readonly host?: string;
}

export interface Continuer {
  readonly sources: RunSources;
  /** The caller, whose own pause a plain resume lifts. */
  readonly by: string;
  /**
   * Starts the run's workflow, which ends the decisions with these ids.
   * @returns false if somebody else has just started the workflow
   */
  start(run: InterruptedRun, lift: readonly string[]): Promise<boolean>;
  /** Sends `continuePart` to a running rollout. */
  continuePart(
    rollout: { workflowId: string; id: string },
    part: string,
    lift: readonly string[],
  ): Promise<unknown>;
}

/**
 * Continues an interrupted run. Returns null if the run is not interrupted.
 * @throws `rollout.illegal-action`, `run.not-latest`, `run.abandoned`, `auth.revival`,
 *   `usage.invalid`
 */
export async function continueRun(
  continuer: Continuer,
  { workflowId, text, id, idName }: RunSubject,
  { ifInterrupted = false, lift, host, mayUndoAbandon = true }: ResumeRequest,
): Promise<Accepted | null> {
  if (ifInterrupted && lift !== undefined)
    throw fail('usage.invalid', { reason: 'a resume takes "ifInterrupted" or "lift", not both' });
  const sources = askingOnce(continuer.sources);
  const found = await findInterrupted(sources, { workflowId, host });
  if (found === null) return null;
  if (id !== null && id !== found.id)
    throw fail('run.not-latest', { id, subject: text, latest: found.id });
  const run = outermost(found);
  const accounts = await lastAccounts(sources, run);
  const { runs } = await readAnswers(sources, found, { isWhole: true, accounts });
  const situation = situationOf({ subject: run.workflowId, runs });
  const parent = run.parent !== null && 'running' in run.parent ? run.parent.running : null;
  const { next } = interruptionIn(situation, run.cause);
  const undoes = abandonsToUndo(situation).length > 0;
  if (!undoes && lift !== undefined) {
    const required = 'it must be running';
    const is = parent === null ? 'it is interrupted' : `${subjectText(parent)} is running`;
    const actual = `${is}, so run "${next}"`;
    throw fail('rollout.illegal-action', { action: 'resume', subject: text, required, actual });
  }
  const unchanged = { fresh: false, [idName]: found.id, resumed: resumed('nothing', situation) };
  // The run's parent is running, and either is held or continues the run automatically.
  if (!undoes && situation.next?.ifInterrupted !== true) return unchanged;
  const { approval: reason } = situation;
  if (reason !== null && !mayUndoAbandon)
    throw fail('auth.revival', { subject: text, reason, actual: 'operate' });
  requireNamed(situation, lift ?? []);
  const isOwn = (one: StandingHold): boolean =>
    one.kind === 'paused' && one.subject === workflowId && one.by === continuer.by;
  const own = ifInterrupted || lift !== undefined ? [] : situation.holds.filter(isOwn);
  const ends = idsOf([...abandonsToUndo(situation), ...own]);
  if (parent !== null) {
    const rollout = { workflowId: parent, id: (run.placed && rolloutIdOf(run.id)) ?? run.id };
    await continuer.continuePart(rollout, run.workflowId.split('/').at(-1) ?? '', ends);
  } else if (!(await continuer.start(run, ends))) return unchanged;
  const left = situation.holds.filter((one) => !ends.includes(one.id));
  const { hold } = interruptionIn({ ...situation, holds: left }, run.cause);
  return {
    fresh: true,
    paused: hold !== null,
    [idName]: found.id,
    continued: { name: subjectText(run.workflowId), hold },
    resumed: resumed('continued', situation, ends),
  };
}

/**
 * Resumes a run that is not interrupted.
 * @param send sends the update, and throws if the run has ended or is unknown
 * @throws `run.held`
 */
export async function resumeRunning(
  sources: RunSources,
  subject: RunSubject,
  {
    ifInterrupted = false,
    lift,
    mayUndoAbandon = true,
    by,
  }: ResumeRequest & { readonly by: string },
  send: (form: Lifting) => Promise<Accepted>,
): Promise<Accepted> {
  const { workflowId, idName } = subject;
  const needless = (): Promise<Accepted | null> => ifNeedless(sources, subject, lift);
  const unchanged = ifInterrupted || lift !== undefined ? await needless() : null;
  if (unchanged !== null) return unchanged;
  // Send an empty `lift`, so that a run that has started in the meantime keeps its holds.
  const form = ifInterrupted ? { lift: [] } : { ...(lift && { lift }) };
  const { accounts, ...accepted } = await send({
    ...form,
    ...(!mayUndoAbandon && { mayNotUndo: true }),
  }).catch(async (error: unknown) => {
    const answer = hasCode(error, 'run.held') ? await needless() : null;
    if (answer === null) throw error;
    return answer;
  });
  if (accounts === undefined) return accepted;
  // The resume has taken effect, so a failure to read the situation must not fail the request.
  const run = { workflowId, id: accepted[idName] ?? '', accounts };
  const before = await readSituation(sources, run).catch(() => null);
  if (before === null) return accepted;
  const own = before.holds.filter(
    (one) => one.kind === 'paused' && one.subject === workflowId && one.by === by,
  );
  return { ...accepted, resumed: resumed('resumed', before, form.lift ?? idsOf(own)) };
}

/** The answer to a request that has nothing to do; otherwise null. @throws `run.held` */
async function ifNeedless(
  sources: RunSources,
  { workflowId, text, id, idName }: RunSubject,
  lift: ResumeForm['lift'],
): Promise<Accepted | null> {
  const latest = await sources.latest(workflowId);
  if (latest?.id == null || latest.id !== (id ?? latest.id)) return null;
  const isRunning = latest.run === 'running';
  if (!isRunning && (lift !== undefined || mayBeInterrupted(latest))) return null;
  const accounts = isRunning
    ? await sources.accounts?.(workflowId)
    : [{ subject: workflowId, holds: [] }];
  const situation = await readSituation(sources, { workflowId, id: latest.id, accounts });
  const answer = { fresh: false, [idName]: latest.id, resumed: resumed('nothing', situation) };
  if (lift === undefined) return answer;
  const { next } = situation;
  const holds = situation.holds.filter(({ kind }) => kind !== 'abandoned');
  // A parent's hold must be lifted first, unless that rollout has left this run to continue alone.
  const first = next !== null && isAbove(next.subject, workflowId) ? next.subject : workflowId;
  const isHeld = holds.some(({ subject }) => subject === workflowId);
  const other = holds.find(({ subject, id: name }) =>
    subject === workflowId
      ? !lift.includes(name)
      : subject === first || (!isHeld && lift.includes(name)),
  );
  if (other !== undefined) {
    const ids = holds.flatMap((one) => (one.subject === other.subject ? one.id : []));
    const command = resumeCommand(other.subject, { lift: ids });
    const actual = `${standingText(other, workflowId)}, which "${command}" would lift`;
    throw fail('run.held', { subject: text, actual });
  }
  const undoes = situation.decided?.some(({ id: name }) => lift.includes(name)) === true;
  const isLifted = lift.length > 0 && !isHeld && !undoes;
  // Only a workflow that has reported its holds can confirm that a hold is gone.
  return isLifted && accounts?.[0]?.holds !== undefined ? answer : null;
}

function resumed(
  did: Resumed['did'],
  { holds, decided = [], down, unchecked, store }: Situation,
  ends: readonly string[] = [],
): Resumed {
  const isEnded = ({ id }: { readonly id: string }): boolean => ends.includes(id);
  const [undone, left] = [decided.filter(isEnded), decided.filter((one) => !isEnded(one))];
  return {
    did,
    lifted: holds.filter(isEnded),
    holds: holds.filter((one) => !isEnded(one)),
    ...(undone.length > 0 && { undone }),
    ...(left.length > 0 && { decided: left }),
    down,
    unchecked,
    store,
  };
}
