/**
 * The view of a run: what the terminal, the API (`summary`) and the web page say about a migration
 * or a rollout. Each interface only lays the view out, so they cannot disagree.
 *
 * A view is a pure function of a report. The view holds timestamps instead of the time left, so it
 * changes only when the run does. If a report lacks an optional field, the view says less rather
 * than guessing.
 */
import { decisionText, type PlainHold } from '../decisions/decision.ts';
import type { WithGates } from '../gates/gates.ts';
import { clusterWorkflowId, replicaText, replicaWorkflowId, type ReplicaName } from '../ids.ts';
import { effectText, totalEffectText, type WithEffect } from '../migration/compaction.ts';
import { freezeText, type WithFreezes } from '../migration/freezes.ts';
import { sides } from '../migration/losses.ts';
import type { Account } from '../situation/answers.ts';
import { resumeCommand } from '../situation/commands.ts';
import { situationTexts, standingText } from '../situation/sentences.ts';
import { abandonsToUndo, type Situation } from '../situation/situation.ts';
import { withNames } from '../text/advice.ts';
import { durationText } from '../text/amount-text.ts';
import { headlineOf, type Headline } from './headlines.ts';
import type { Interruption } from './interruption.ts';
import { waitRuleOf } from './waits.ts';

export const unansweredKinds = ['no-worker', 'timed-out', 'failed'] as const;

/** Why a report has no status. */
export interface Unanswered {
  readonly kind: (typeof unansweredKinds)[number];
  readonly reason: string;
  /** Present if the workflow's task keeps failing, so that waiting does not help. */
  readonly remedy?: string;
}

export function unansweredText({ reason, remedy }: Unanswered): string {
  return remedy === undefined ? reason : `${reason}. ${remedy}`;
}

/** What the reports of replicas, clusters and fleets have in common. */
export interface ReportedRun<Status> extends WithFreezes {
  readonly run: string;
  readonly status: Status | null;
  /** The outcome from the run's result, which needs no worker. */
  readonly outcome?: string | null;
  readonly unanswered?: Unanswered | null;
  readonly interruption?: Interruption;
  readonly situation?: Situation;
}

export interface Wait {
  readonly endsMs?: number;
  readonly kind: string;
  readonly reason: string;
  readonly remedy: string;
  /** The code of the error that caused the wait. */
  readonly code?: string;
  /**
   * The request that avoids the offered loss, if a repair followed by a resume would not avoid it.
   */
  readonly instead?: 'rollback';
  /** The start of the wait. Null if the workflow does not record when it began. */
  readonly sinceMs: number | null;
}

/** The reason why a cluster needs a person. The cluster's own wait may not show this reason. */
export interface Attention extends Wait {
  /** The first command that the operator should run. */
  readonly next: string;
}

export interface ReportedStatus extends WithEffect, WithGates {
  readonly waiting: Wait | null;
  readonly paused: boolean;
  /** The first of the run's holds. */
  readonly heldBy?: PlainHold | undefined;
  readonly accounts?: readonly Pick<Account, 'subject' | 'holds'>[] | undefined;
  readonly actions: readonly string[];
  readonly outcome: string | null;
}

export interface Setting {
  readonly name: string;
  readonly value: string;
}

export interface RunView extends WithEffect, WithGates {
  readonly headline: Headline;
  /** How the run has ended. Null while it runs, and if it failed or was terminated. */
  readonly outcome: string | null;
  /** Why the fields below are empty; null if the workflow has answered. */
  readonly unanswered: string | null;
  /** A replica's URI, or a rollout's families; null if unknown. */
  readonly from: string | null;
  /** The target. Null if unknown, or if only programs are replaced. */
  readonly to: string | null;
  readonly policy: readonly Setting[];
  /** The current throttle; null if there is none. */
  readonly bytesPerSecond: number | null;
  readonly waiting: Wait | null;
  /** The requests that would have an effect now, named as in a status. */
  readonly actions: readonly string[];
  /** The command that lets the run continue; null if the run needs no operator. */
  readonly next: string | null;
  /** The facts of an open run's situation, such as who has paused which part. */
  readonly notes?: readonly string[];
}

export function outcomeOf({ status, outcome }: ReportedRun<ReportedStatus>): string | null {
  return status?.outcome ?? outcome ?? null;
}

/**
 * Tells whether a run is still in progress. A run has its outcome a moment before Temporal closes
 * it.
 */
export function isOpen(report: ReportedRun<ReportedStatus>): boolean {
  return report.run === 'running' && outcomeOf(report) === null;
}

/**
 * The view of a run that has ended, or of which nothing else is known.
 * @param holds the requests that hold the run. They work even if no workflow answers (OPS-20)
 */
export function bareView(
  report: ReportedRun<ReportedStatus>,
  holds: readonly string[] = [],
): RunView {
  const { run, status, unanswered, interruption, situation } = report;
  const outcome = outcomeOf(report);
  const isSilent = run === 'running' && status === null;
  const kept = (isSilent && situation?.holds) || [];
  const interrupted = interruption && situation && whileInterrupted(interruption, situation);
  const possible = isSilent || interrupted ? holds.filter((one) => !hasOwnHold(report, one)) : [];
  const why = unanswered ? unansweredText(unanswered) : 'the workflow did not answer';
  return {
    headline: headlineOf(outcome ?? (run === 'running' ? 'unknown' : run)),
    outcome,
    unanswered: status === null ? why : null,
    from: null,
    to: null,
    policy: [],
    bytesPerSecond: null,
    waiting: null,
    next: null,
    ...(kept.length > 0 && {
      notes: kept.map((hold) => `queued: ${standingText(hold, situation?.subject)}`),
    }),
    ...(status?.effect && { effect: status.effect }),
    ...(status?.gates && { gates: status.gates }),
    ...(status?.passedGates && { passedGates: status.passedGates }),
    ...interrupted,
    actions: [...(interrupted?.actions ?? []), ...possible],
  };
}

/** Adds a note for each freeze that the run's wait does not name. */
export function withFreezeNotes<View extends RunView>(
  view: View,
  { freezes = [] }: WithFreezes,
): View {
  const unsaid = freezes.map(freezeText).filter((text) => !view.waiting?.reason.includes(text));
  return unsaid.length === 0 ? view : { ...view, notes: [...(view.notes ?? []), ...unsaid] };
}

function hasOwnHold(
  { situation }: Pick<ReportedRun<unknown>, 'situation'>,
  request: string,
): boolean {
  const kind = request === 'stop' ? 'stopped' : 'paused';
  return (situation?.holds ?? []).some(
    (one) => one.kind === kind && one.subject === situation?.subject,
  );
}

/** Waits that an operator must see even while the run is paused or rolls back. */
const troubles = [
  'failed',
  'held',
  'cancelled',
  'host-unreachable',
  'upgrade',
  'stopped',
  'budget',
];

const pause: Wait = {
  kind: 'paused',
  reason: 'an operator paused it',
  remedy: 'resume',
  sinceMs: null,
};

/**
 * Returns the run's wait, or its pause. A workflow that is paused in the middle of a step reports
 * no wait, or an outdated wait.
 */
export function waitOf({
  waiting,
  paused,
  heldBy,
}: Pick<ReportedStatus, 'waiting' | 'paused' | 'heldBy'>) {
  const isSaid = waiting !== null && [...troubles, 'paused'].includes(waiting.kind);
  const own = paused && !isSaid ? pause : waiting;
  if (own?.kind !== 'paused' || heldBy === undefined) return own;
  const rest = own.reason.startsWith(pause.reason) ? own.reason.slice(pause.reason.length) : '';
  return { ...own, reason: `${decisionText(heldBy)}${rest}` };
}

/** The headline of an open run. */
export function openHeadline(stage: string, waiting: Wait | null): Headline {
  if (waiting === null) return headlineOf(stage);
  if (waiting.kind === 'health' && waiting.code === 'preflight.failed')
    return { ...headlineOf('waiting-health'), text: 'Preflight checks failed' };
  if (waiting.code === 'replica.disk-full')
    return { ...headlineOf(`waiting-${waiting.kind}`), text: 'Disk full', tone: 'failed' };
  const isUrgent = [...troubles, 'paused', 'frozen', 'gate'].includes(waiting.kind);
  const isStageFirst = ['rolling-back', 'finalizing'].includes(stage) || waiting.kind === 'member';
  return headlineOf(isStageFirst && !isUrgent ? stage : `waiting-${waiting.kind}`);
}

/**
 * Begins a wait's reason with the fact that a node is down (AVAIL-5).
 * @param members in a rollout, the members whose nodes are down
 */
export function whileDown<Said extends { readonly reason: string }>(
  waiting: Said,
  members: readonly string[] = [],
): Said {
  const which = members.length === 0 ? '' : ` (${members.join(', ')})`;
  return { ...waiting, reason: `the node is down${which}: ${waiting.reason}` };
}

/**
 * Says in the headline and the wait of an open run that its node is stopped.
 * @param hasFailed a stopped member needs an operator, even if its rollout is migrating another
 *   member
 */
export function shownDown(
  { headline, waiting }: Pick<RunView, 'headline' | 'waiting'>,
  members?: readonly string[],
  hasFailed = false,
): Pick<RunView, 'headline' | 'waiting'> {
  // A rollout that only waits for its member is making progress.
  if (waiting === null || (waiting.kind === 'member' && !hasFailed)) return { headline, waiting };
  const text = `The node is down: ${headline.text.toLowerCase()}`;
  return { headline: { ...headline, text }, waiting: whileDown(waiting, members) };
}

/** The wait of a run whose accepted rollback is delayed by a pause or a stop. */
export function heldRollback(waiting: Wait): Wait {
  const reason = `${waiting.reason}; the rollback was accepted, but nothing moves until you resume`;
  return { ...waiting, reason, remedy: 'resume, which continues only the rollback' };
}

/** Fills the run's names into the commands of the wait's remedy. */
export function namedWait(
  waiting: Wait | null,
  subject: Parameters<typeof withNames>[1],
): Wait | null {
  return waiting && { ...waiting, remedy: withNames(waiting.remedy, subject) };
}

/**
 * The command for a pending choice, which a plain `resume` would only ask for again; null if no
 * choice is pending. The command gives up data only if each copy has writes of its own. A missing
 * disk or file may come back, and a resume then loses nothing (CUT-12).
 * @param of the kind of run whose status shows the command. A fleet leaves a reverted machine to
 *   its cluster (OPS-10)
 */
export function choiceCommand(
  migrations: readonly (ReportedRun<ReportedStatus> & { readonly replica: ReplicaName })[],
  of: 'replica' | 'rollout' = 'rollout',
): string | null {
  for (const { replica, status } of migrations.filter(isOpen)) {
    if (status?.actions.includes('resume --allow reverted-machine')) {
      const run =
        of === 'replica' ? replicaWorkflowId(replica) : clusterWorkflowId(replica.cluster);
      const form = status.accounts === undefined ? {} : { lift: [] };
      return `${resumeCommand(run, form)} --allow reverted-machine`;
    }
    if (status?.waiting?.instead === 'rollback' && status.actions.includes('rollback'))
      return `quorumshift rollback ${replicaText(replica)}`;
    const choices = sides.map((side) => `${side}-lost`);
    if (choices.every((loss) => status?.actions.includes(`accept ${loss}`)))
      return `quorumshift accept ${replicaText(replica)} <${choices.join('|')}>`;
  }
  return null;
}

/** The command's name for the request that ends the wait; null if none is possible or needed. */
export function answerTo(waiting: Wait | null, actions: readonly string[]): string | null {
  const { answer: action, person } = waitRuleOf(waiting?.kind);
  if (person === 'without-fleet') return null;
  return action !== undefined && actions.includes(action) ? commandName(action) : null;
}

/** Returns the command for an action. A status calls finalize `complete`. */
export function commandName(action: string): string {
  return action === 'complete' ? 'finalize' : action;
}

/**
 * Drops the actions that would change nothing.
 * @param isUseless by action: whether it would have no effect now
 */
export function usefulActions(
  actions: readonly string[],
  isUseless: Readonly<Record<string, boolean>>,
): string[] {
  return actions.filter((action) => isUseless[action] !== true);
}

/** The value of the setting for sources that are not kept. */
export const deletedAtFinalize = 'deleted at finalize';

export function soakSetting(soakSeconds: number): Setting {
  return { name: 'soak', value: soakSeconds === 0 ? 'none' : durationText(soakSeconds * 1000) };
}

/** The space that the run has freed, and its downtime; null if neither is known. */
export function resultText(view: WithEffect): string | null {
  return 'steps' in view ? effectText(view.effect) : totalEffectText(view.effect);
}

function whileInterrupted(interruption: Interruption, situation: Situation): Partial<RunView> {
  const { cause, down, hold } = interruption;
  // An abandoned run shows its outcome, `abandoned`, as its state.
  const headline = headlineOf(cause === 'abandoned' ? cause : 'interrupted');
  const isAbandoned = cause === 'abandoned' || situation.holds[0]?.kind === 'abandoned';
  const text = isAbandoned ? 'Interrupted: abandoned' : headline.text;
  const reason = situationTexts(situation).join('; ');
  const next = situation.next === null ? null : interruption.next;
  const stays =
    hold !== null && (situation.next?.lift === undefined || abandonsToUndo(situation).length > 0);
  const resume = stays ? `resume, after which it is still ${hold.kind}` : 'resume';
  return {
    headline:
      down.length === 0
        ? { ...headline, text }
        : { ...headline, tone: 'failed', text: `The node is down: ${text.toLowerCase()}` },
    unanswered: null,
    waiting: { kind: 'interrupted', reason, remedy: next ? resume : 'wait', sinceMs: null },
    actions: next === null ? [] : ['resume'],
    next,
  };
}
