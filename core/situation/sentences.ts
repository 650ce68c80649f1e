/** A situation in words, the same for every interface and for notifications. Pure. */
import { decisionText, idsOf, type Decision } from '../decisions/decision.ts';
import { noteTexts } from '../migration/machine-notes.ts';
import { resumeCommand, subjectText } from './commands.ts';
import type { Resumed, Situation, StandingHold } from './situation.ts';

/** @param name the run's name; null if the previous sentence mentions no other run */
function causeText({ cause, termination }: Situation['runs'][number], name: string | null): string {
  const workflow = name === null ? 'its workflow' : `the workflow of ${name}`;
  if (cause === 'abandoned') return `${name ?? 'it'} was abandoned`;
  if (cause === 'failed') return `${workflow.replace(' ', ' last ')} has failed`;
  if (cause === 'lost') return `Temporal no longer has ${workflow}`;
  const { by = '', reason = '', atMs } = termination ?? {};
  const when = atMs === undefined ? '' : ` (${minuteText(atMs)})`;
  return `${workflow} was terminated${by && ` by ${by}`}${reason && `: ${reason}`}${when}`;
}

const storeTexts = {
  silent: 'the control store does not answer, so a pause or a stop may be missing here',
  restored:
    'the control store was restored or lacks this run, so it may have forgotten a pause or a stop, a rollback, a skip, an abandon, an approval, a finalize or the time of a soak',
} as const;

export const notDurableText =
  'not yet durable: the control store has not confirmed it, so repeat it if the run is interrupted';

/** Why a member waits although its policy may need no approval. */
export const withoutRolloutText = 'its rollout is interrupted, and cannot permit the next step';

const shownNames = 5;

export function listText(names: readonly string[]): string {
  const more = names.length > shownNames ? ` and ${names.length - shownNames} more` : '';
  return `${names.slice(0, shownNames).join(', ')}${more}`;
}

export function minuteText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

/** Such as `ann paused cluster kv: repairing the disk (2027-01-02 03:04 UTC)`. */
export function standingText(hold: Omit<Decision, 'id'>, reader = ''): string {
  const text = decisionText(hold, hold.subject === reader ? 'it' : subjectText(hold.subject));
  return hold.atMs === undefined ? text : `${text} (${minuteText(hold.atMs)})`;
}

function nodeTexts({ down, unchecked }: Pick<Situation, 'down' | 'unchecked'>): string[] {
  return [
    ...(down.length === 0 ? [] : [`${listText(down)} ${down.length === 1 ? 'is' : 'are'} down`]),
    ...(unchecked.length === 0 ? [] : [`${listText(unchecked)} could not be checked`]),
  ];
}

function storeText({ store }: Pick<Situation, 'store'>): string[] {
  return store === null ? [] : [storeTexts[store]];
}

export function automaticText({ subject, action }: Situation['automatic'][number]): string {
  const name = subjectText(subject);
  if (action === 'continue') return `${name} continues automatically`;
  if (action === 'rescue')
    return `${name} is started automatically if nobody resumes, by default after five minutes`;
  return action === 'start-repeated'
    ? `the start of ${name} is repeated automatically while its agent can confirm that it has no process, so run "quorumshift pause ${name}" before you repair that server`
    : `the start of ${name} is no longer repeated, because it may have a process, or somebody may be repairing it, so it stays down until a resume`;
}

/**
 * Describes the situation with one clause for each fact. An abandon comes first, because a resume
 * would undo it.
 */
export function situationTexts(situation: Situation): string[] {
  const { subject, runs, holds, decided = [], machines = [], automatic, next } = situation;
  const own = runs.find((one) => one.subject === subject);
  const cause = own?.cause ?? null;
  const said = (isAbandon: boolean): string[] =>
    holds
      .filter(({ kind }) => (kind === 'abandoned') === isAbandon)
      .map((hold) => standingText(hold, subject));
  const nodes = nodeTexts(situation);
  const others = runs.filter((one) => one.cause !== null && one.cause !== 'abandoned');
  const terminated = others.filter((one) => one !== own && one.termination).slice(0, shownNames);
  const names = others.flatMap((one) => (terminated.includes(one) ? [] : subjectText(one.subject)));
  const { down, unchecked, unseen = [] } = situation;
  const name = subjectText(subject);
  const namesOther = [...down, ...unchecked, ...unseen].some((one) => one !== name);
  const calm =
    unseen.length === 0
      ? 'it has left no node down'
      : `nothing shows whether ${listText(unseen)} ${unseen.length === 1 ? 'runs' : 'run'}`;
  return [
    ...said(true),
    ...(nodes.length === 0 && cause !== null ? [calm] : nodes),
    ...(own?.cause == null || (cause === 'abandoned' && holds[0]?.kind === cause)
      ? []
      : [causeText(own, namesOther ? name : null)]),
    ...terminated.map((one) => causeText(one, subjectText(one.subject))),
    ...(cause === null && names.length > 0 ? [`no workflow runs for ${listText(names)}`] : []),
    ...said(false),
    ...decided.slice(-shownNames).map((one) => standingText(one, subject)),
    ...machines.slice(0, shownNames).flatMap((one) => noteTexts(subjectText(one.subject), one)),
    ...storeText(situation),
    ...automatic.slice(0, shownNames).map(automaticText),
    ...(next?.approval ? [`a resume needs the role approve, because ${next.approval}`] : []),
  ];
}

/** One command for each run that is held, the outermost first. */
function liftCommands(holds: readonly StandingHold[]): string[] {
  return [...new Set(holds.map(({ subject }) => subject))].map((run) =>
    resumeCommand(run, { lift: idsOf(holds.filter(({ subject }) => subject === run)) }),
  );
}

/** @param head says that the request was accepted, or what it has continued */
export function resumedTexts(resumed: Resumed, head: string): string[] {
  const { did, lifted, holds, undone = [], decided = [] } = resumed;
  const undoable = decided.filter(({ command }) => command !== undefined);
  const commands = [...liftCommands(holds), ...undoable.map(({ command }) => command)];
  // A part of a held rollout stays interrupted until the rollout's hold is lifted.
  const nothing = `changed nothing${holds.length === 0 ? ', because that was done already' : ''}`;
  return [
    did === 'nothing' ? nothing : head,
    ...(did === 'resumed' && lifted.length + holds.length + undone.length === 0
      ? ['it retries what failed; no pause was lifted']
      : []),
    ...lifted.map(
      (one) => `${one.kind === 'abandoned' ? 'undone' : 'lifted'}: ${standingText(one)}`,
    ),
    ...undone.map((one) => `undone: ${standingText(one)}`),
    ...[...holds, ...undoable].map(
      (one) => `still ${one.kind.replace('-', ' ')}: ${standingText(one)}`,
    ),
    ...commands.slice(0, shownNames).map((command) => `ask its author before you run "${command}"`),
    ...nodeTexts(resumed),
    ...storeText(resumed),
  ];
}
