/** Adapts a replica's migration for watching. */
import type { MigrationReport } from '../../client/migrations.ts';
import { isWarning } from '../../core/migration/warnings.ts';
import { hasReached, isPhase, phaseNames } from '../../core/phases.ts';
import { replicaView, type ReplicaView } from '../../core/view/replica-view.ts';
import type { MigrationOutcome, Waiting } from '../../workflows/messages.ts';
import { oneLine } from '../text/output.ts';
import { phaseText } from '../text/record-text.ts';
import { isAgentAway } from '../text/status-text.ts';
import { waitingNews } from './watched-cluster.ts';
import { endingNews, progressNews, unansweredNews, type Watched } from './watched.ts';

const outcomes: readonly MigrationOutcome[] = ['finalized', 'rolled-back', 'abandoned'];
const waits: readonly Waiting['kind'][] = ['approval', 'finalize', 'paused', 'lease'];

/** The values of `--until`, the usual ones first. */
export const replicaStates: readonly string[] = [
  ...new Set([...waits, 'soak', ...outcomes, ...phaseNames]),
];

/** The reasons to wait that mean something is wrong, and that only an operator can resolve. */
const troubles: readonly Waiting['kind'][] = ['failed', 'held', 'cancelled'];

export function watchedReplica(report: MigrationReport): Watched {
  const { run, status, failure } = report;
  const view = replicaView(report);
  const { outcome, headline } = view;
  const waiting = status?.waiting ?? null;
  return {
    run,
    outcome,
    needsOperator: waiting !== null && troubles.includes(waiting.kind),
    awaitsComplete: waiting?.kind === 'finalize',
    news: [...newsOf(report, view), ...endingNews({ run, outcome }, failure)],
    hasReached: (state) =>
      state === outcome ||
      state === waiting?.kind ||
      `waiting-${state}` === headline.state ||
      (isPhase(state) && isAt(report, state)),
  };
}

/** The phases that every finalized migration has passed, whatever its mode. */
const alwaysPassed = ['probe', 'soak', 'finalize', 'ended'];

function isAt(report: MigrationReport, phase: Parameters<typeof hasReached>[0]): boolean {
  const { status } = report;
  if (status === null) return report.outcome === 'finalized' && alwaysPassed.includes(phase);
  const { view, outcome, results } = status;
  if (results.some(({ did }) => did === phase)) return true;
  const { direction = 'forward', mode = 'stopped' } = view ?? {};
  // A finalized migration has passed every phase that leads there.
  const at = outcome === 'finalized' ? 'finalize' : status.phase;
  if (at === null || (at === 'ended' && phase !== 'ended')) return false;
  return hasReached(phase, { phase: at, direction, mode });
}

function newsOf(report: MigrationReport, view: ReplicaView): string[] {
  const { status, progress, attempt, run } = report;
  if (status === null) return unansweredNews(view);
  const refused = status.findings.filter(({ ok }) => !ok);
  return [
    ...(view.phase === null
      ? []
      : [`phase ${phaseText(view.phase, report.status?.view?.direction)}`]),
    ...(progress === null ? [] : progressNews(`${progress.phase}:`, view.progress)),
    ...(isAgentAway(report)
      ? [`machine ${status.input.host} does not answer: is its agent running?`]
      : []),
    ...(run === 'running' && attempt?.lastFailure
      ? [`${attempt.step} failed: ${oneLine(attempt.lastFailure)}`]
      : []),
    ...status.findings.filter(isWarning).map(({ measured }) => `warning: ${measured}`),
    ...waitingNews(view),
    ...refused.map(
      ({ check, measured, limit }) => `refused, ${check}: ${measured} (needs ${limit})`,
    ),
  ];
}
