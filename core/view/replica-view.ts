/** The view of one replica's migration (run-view.ts). */
import type { GateNames } from '../gates/gates.ts';
import { replicaText, replicaWorkflowId, type ReplicaName } from '../ids.ts';
import { fullDiskAdvice } from '../migration/live-remedies.ts';
import { pausedLocally } from '../migration/machine-notes.ts';
import { isNodeDown, type Direction, type MigrationMode, type Phase } from '../phases.ts';
import { resumeCommand } from '../situation/commands.ts';
import { withoutRolloutText } from '../situation/sentences.ts';
import { instanceText, type Places } from '../text/instance-text.ts';
import { gateSettings, withGatedEnd } from './gate-view.ts';
import { headlineOf } from './headlines.ts';
import { progressView, type ProgressView, type ReportedProgress } from './progress-view.ts';
import { replicaSteps, type StepView, type TimedStep } from './replica-steps.ts';
import {
  answerTo,
  bareView,
  choiceCommand,
  deletedAtFinalize,
  heldRollback,
  isOpen,
  namedWait,
  openHeadline,
  shownDown,
  soakSetting,
  usefulActions,
  waitOf,
  withFreezeNotes,
  type ReportedRun,
  type ReportedStatus,
  type RunView,
  type Setting,
  type Wait,
} from './run-view.ts';
import { heldWait, withSituation } from './situation-view.ts';

interface ReplicaStatus extends ReportedStatus {
  readonly input: {
    readonly host: string;
    readonly source: Places;
    readonly target: Places;
    readonly mode?: MigrationMode | null;
    readonly policy: {
      readonly approval: string;
      readonly soakSeconds: number;
      readonly finalize: string;
      readonly deleteSource: boolean;
      readonly compact?: boolean;
    };
  };
  readonly coordinator?: string | null;
  readonly phase: Phase | null;
  /** The machine's record. */
  readonly view: {
    readonly direction: Direction;
    readonly mode?: MigrationMode;
    readonly proof: { readonly digest: string } | null;
    readonly rollingBack: boolean;
    readonly primary?: { readonly log: string };
  } | null;
  readonly bytesPerSecond: number | null;
  readonly requested?: 'rollback' | 'finalize' | null;
  readonly findings?: Parameters<typeof fullDiskAdvice>[0];
  readonly timeline?: readonly TimedStep[];
  readonly unwatchedMs?: number;
  readonly gateNames?: GateNames;
}

export interface ReplicaReport extends ReportedRun<ReplicaStatus> {
  readonly replica: ReplicaName;
  readonly progress: ReportedProgress | null;
}

export interface ReplicaView extends RunView {
  /** The migration's mode. Null until the checks have found out. */
  readonly mode: MigrationMode | null;
  /** The current phase. Null before the first step and after the last. */
  readonly phase: Phase | null;
  readonly progress: ProgressView | null;
  readonly steps: readonly StepView[];
  /** When the soak ends or has ended; null unless it is soaking. */
  readonly soakEndsMs: number | null;
}

export function replicaView(report: ReplicaReport): ReplicaView {
  return withFreezeNotes(ownView(report), report);
}

function ownView(report: ReplicaReport): ReplicaView {
  const { status } = report;
  const progress = isOpen(report) && report.progress ? progressView(report.progress) : null;
  const bare = { ...bareView(report, ['pause']), progress, soakEndsMs: null };
  if (status === null) return { ...bare, mode: null, phase: null, steps: [] };
  const { input, view, phase, bytesPerSecond } = status;
  const mode = view === null ? (input.mode ?? null) : (view.mode ?? 'stopped');
  return {
    ...bare,
    from: instanceText(input.source),
    to: mode === 'binary' ? null : instanceText(input.target),
    policy: policyOf(status),
    bytesPerSecond,
    mode,
    phase: phase === 'ended' ? null : phase,
    steps: stepsOf(report, status),
    ...(isOpen(report) && withSituation(whileOpen(report, status), report)),
  };
}

function stepsOf(report: ReplicaReport, status: ReplicaStatus): StepView[] {
  const { view, phase, outcome, timeline = [] } = status;
  if (view === null || phase === null) return [];
  const { direction, mode = 'stopped' } = view;
  const isFinalized = outcome === 'finalized';
  const position = { phase, direction, mode };
  return replicaSteps({ position, timeline, isOpen: isOpen(report), isFinalized });
}

function policyOf({ input: { policy, mode }, coordinator, gateNames }: ReplicaStatus): Setting[] {
  const decided = (own: string) => (coordinator == null ? own : 'by its rollout');
  return [
    ...(policy.compact === true ? [{ name: 'compact', value: 'in place' }] : []),
    { name: 'approval', value: decided(mode === 'binary' ? 'by its start' : policy.approval) },
    soakSetting(policy.soakSeconds),
    { name: 'finalize', value: decided(policy.finalize) },
    ...gateSettings(gateNames),
    ...(policy.deleteSource ? [{ name: 'source', value: deletedAtFinalize }] : []),
  ];
}

function whileOpen(report: ReplicaReport, status: ReplicaStatus) {
  const { replica, progress } = report;
  const stage = stageOf(status);
  const waiting = namedWait(ownWait(report, status), replica);
  const isDecided = stage === 'rolling-back' || stage === 'finalizing';
  // Nothing interrupts the last step, unless the migration failed or was paused before that step.
  const isEnding = status.phase === 'finalize' && status.waiting === null;
  const actions = usefulActions(status.actions, {
    pause: isEnding,
    throttle: isEnding || status.view?.mode === 'binary',
    approve: isDecided,
    complete:
      (isDecided && waiting?.kind !== 'failed') ||
      fullDiskAdvice(status.findings ?? [])?.canRollBack === true,
  });
  // This resume is sent to the rollout, so the member's own workflow does not offer it.
  const needsResume = waiting?.code === 'run.interrupted' && report.situation?.next != null;
  const isPausing = status.paused && status.waiting === null && progress?.paused !== true;
  // A rollout asks for one finalize for all its members, so a member's wait is shown as a soak.
  const isDecidedAbove = status.coordinator != null && waiting?.kind === 'finalize';
  const said = isDecidedAbove ? { ...waiting, kind: 'soak' } : waiting;
  const shown = {
    headline: isPausing ? headlineOf('pausing') : openHeadline(stage, said),
    waiting,
  };
  const isDown =
    report.situation?.down.includes(replicaText(replica)) ??
    isNodeDown(status.view?.mode ?? 'stopped', status.phase);
  return {
    ...(isDown ? shownDown(shown) : shown),
    actions: needsResume ? [...new Set([...actions, 'resume'])] : actions,
    next: choiceCommand([report], 'replica') ?? nextCommand(replica, status, { waiting, actions }),
    soakEndsMs: stage === 'soaking' ? withGatedEnd(soakEndsMs(status), status) : null,
  };
}

function stageOf({ view, phase, requested }: ReplicaStatus): string {
  if (view === null) return 'preflight';
  if (view.rollingBack || requested === 'rollback') return 'rolling-back';
  if (phase === 'finalize' || requested === 'finalize') return 'finalizing';
  return phase === 'soak' || phase === 'soak-validate' ? 'soaking' : 'running';
}

/**
 * Chooses the wait to show. A member's migration reports every wait for its rollout as one for
 * approval.
 */
function ownWait(report: ReplicaReport, status: ReplicaStatus): Wait | null {
  const waiting = heldWait(waitOf(status), replicaWorkflowId(report.replica), report);
  // The workflow still reports its soak until the machine has recorded a rollback.
  if (
    status.requested === 'rollback' &&
    ['soak', 'finalize', 'cancelled'].includes(waiting?.kind ?? '')
  )
    return null;
  if (waiting?.code === pausedLocally) return waiting;
  if (status.waiting?.kind === 'paused' && stageOf(status) === 'rolling-back')
    return heldRollback(waiting ?? status.waiting);
  const full = fullDiskAdvice(status.findings ?? []);
  if (full && (waiting?.kind === 'soak' || waiting?.kind === 'finalize'))
    return { ...waiting, remedy: full.remedy, code: 'replica.disk-full' };
  if (waiting?.kind !== 'approval') return waiting;
  const { actions, coordinator } = status;
  if (coordinator == null)
    return actions.includes('approve')
      ? { ...waiting, remedy: 'approve it, or roll back' }
      : waiting;
  // A member offers these actions once one of its reports has failed to reach its rollout.
  const isAlone = actions.includes('approve') || actions.includes('resume');
  const rollout = report.situation?.runs.find(({ subject }) => subject === coordinator);
  if (!isAlone && rollout?.state !== 'interrupted') {
    const remedy = 'see the status of its rollout, which decides for all members';
    return { ...waiting, kind: 'rollout', remedy };
  }
  const remedy = `run "${resumeCommand(coordinator, { ifInterrupted: true })}"`;
  return {
    ...waiting,
    kind: 'rollout',
    reason: withoutRolloutText,
    remedy,
    code: 'run.interrupted',
  };
}

function soakEndsMs({ timeline = [], input, unwatchedMs = 0 }: ReplicaStatus): number | null {
  const soak = timeline.findLast(({ phase }) => phase === 'soak');
  return soak === undefined ? null : soak.startedMs + input.policy.soakSeconds * 1000 + unwatchedMs;
}

function nextCommand(
  replica: ReplicaName,
  { view, coordinator, input, findings = [] }: ReplicaStatus,
  { waiting, actions }: Pick<RunView, 'waiting' | 'actions'>,
): string | null {
  const kind = waiting?.kind;
  // A local pause can only be lifted on the machine, so the wait names the command instead.
  if (waiting?.code === pausedLocally) return null;
  if (waiting?.code === 'store.unavailable') return 'quorumshift doctor';
  if (kind === 'host-unreachable') return `quorumshift doctor --host ${input.host}`;
  const full = fullDiskAdvice(findings);
  if (full?.canRollBack && actions.includes('rollback'))
    return `quorumshift rollback ${replicaText(replica)}`;
  if (full !== null && kind === 'finalize') return null;
  if (waiting?.code === 'run.interrupted' && coordinator != null)
    return resumeCommand(coordinator, { ifInterrupted: true });
  if (kind === 'rollout' || (kind === 'finalize' && coordinator != null)) {
    return `quorumshift cluster status ${replica.cluster}`;
  }
  const answer = answerTo(waiting, actions);
  if (answer === null) return null;
  const proof = answer === 'approve' && view?.proof ? ` --proof ${view.proof.digest}` : '';
  return `quorumshift ${answer} ${replicaText(replica)}${proof}`;
}
