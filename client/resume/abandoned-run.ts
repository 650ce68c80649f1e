/** Ensures that a request undoes an abandon only if it names that abandon's id (OPS-16). */
import { standingOf } from '../../core/decisions/ledger.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { resumeCommand, subjectText } from '../../core/situation/commands.ts';
import { standingText } from '../../core/situation/sentences.ts';
import { abandonsToUndo, type Situation } from '../../core/situation/situation.ts';
import { findInterrupted, type InterruptedRun } from './find-interrupted.ts';
import { readSituation } from './read-situation.ts';
import { askingOnce, type RunSources } from './run-sources.ts';

/**
 * Refuses a start that would continue an abandoned run, or an abandoned part of its run.
 * @param given.isStored the control store knows the id
 * @throws `run.abandoned`
 */
export async function requireNotAbandoned(
  given: RunSources,
  {
    isStored,
    lift = [],
    ...wanted
  }: {
    readonly workflowId: string;
    readonly id: string;
    isStored?: boolean;
    lift?: readonly string[];
  },
): Promise<void> {
  const sources = askingOnce(given);
  const { workflowId: subject, id } = wanted;
  const isKnown =
    (await sources.latest(subject))?.id === id ||
    (isStored ?? (await sources.recall({ subject, id }))?.past != null);
  const found = isKnown ? await findInterrupted(sources, wanted) : null;
  if (found === null) return;
  // A start continues only the run that it names, and none of the run's parents.
  const run = { ...found, parent: null, above: null };
  const accounts = await lastAccounts(sources, run);
  requireNamed(await readSituation(sources, run, { isWhole: true, accounts }), lift);
}

/**
 * Puts the operator's command into a `run.abandoned` error. Other errors are returned unchanged.
 */
export function namingCommand(error: unknown, command: string): unknown {
  if (!hasCode(error, 'run.abandoned')) return error;
  const { subject = '', actual = '', lift = '' } = error.details;
  return fail('run.abandoned', { subject, actual, command, lift });
}

/**
 * Reads the closed workflow's accounts if the store does not know who abandoned the run. Only that
 * workflow then knows the author that a status shows.
 */
export async function lastAccounts(
  sources: RunSources,
  { workflowId, cause, recalled }: InterruptedRun,
): ReturnType<NonNullable<RunSources['accounts']>> {
  const isUnknown =
    cause === 'abandoned' &&
    standingOf(recalled?.decisions ?? [], 'abandoned', workflowId) === undefined;
  return isUnknown ? sources.accounts?.(workflowId) : undefined;
}

/** @throws `run.abandoned` unless `lift` names each abandon that the next resume undoes */
export function requireNamed(situation: Situation, lift: readonly string[]): void {
  const unnamed = abandonsToUndo(situation).find(({ id }) => !lift.includes(id));
  if (unnamed === undefined) return;
  throw fail('run.abandoned', {
    subject: subjectText(situation.subject),
    actual: standingText(unnamed, situation.subject),
    command: resumeCommand(situation.next?.subject ?? ''),
    lift: situation.next?.lift?.join(',') ?? '',
  });
}
