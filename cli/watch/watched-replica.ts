/** Adapts a replica's migration for watching. */
import type { MigrationReport } from '../../client/migrations.ts';
import { hasReached, isPhase, phaseNames } from '../../core/phases.ts';
import type { MigrationOutcome, Waiting } from '../../workflows/messages.ts';
import { oneLine } from '../text/output.ts';
import { isAgentAway, phaseText } from '../text/status-text.ts';
import { endingNews, tenthsText, type Watched } from './watched.ts';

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
  const outcome = status?.outcome ?? null;
  const waiting = status?.waiting ?? null;
  return {
    run,
    outcome,
    needsOperator: waiting !== null && troubles.includes(waiting.kind),
    awaitsComplete: waiting?.kind === 'finalize',
    news: [...newsOf(report), ...endingNews({ run, outcome }, failure)],
    hasReached: (state) =>
      state === outcome || state === waiting?.kind || (isPhase(state) && isAt(report, state)),
  };
}

function isAt({ status }: MigrationReport, phase: Parameters<typeof hasReached>[0]): boolean {
  if (status === null) return false;
  const { view, outcome, results } = status;
  if (results.some(({ did }) => did === phase)) return true;
  const { direction = 'forward', mode = 'stopped' } = view ?? {};
  // A finalized migration has passed every phase that leads there.
  const at = outcome === 'finalized' ? 'finalize' : status.phase;
  if (at === null || (at === 'ended' && phase !== 'ended')) return false;
  return hasReached(phase, { phase: at, direction, mode });
}

function newsOf(report: MigrationReport): string[] {
  const { status, progress, attempt, run } = report;
  if (status === null) return ['the workflow does not answer: is a control worker running?'];
  const { phase, waiting, findings } = status;
  const refused = findings.filter(({ ok }) => !ok);
  return [
    ...(phase === null || phase === 'ended' ? [] : [`phase ${phaseText(phase)}`]),
    ...(progress === null
      ? []
      : tenthsText(`${progress.phase}:`, progress.bytesDone, progress.bytesTotal)),
    ...(isAgentAway(report)
      ? [`machine ${status.input.host} does not answer: is its agent running?`]
      : []),
    ...(run === 'running' && attempt?.lastFailure
      ? [`${attempt.step} failed: ${oneLine(attempt.lastFailure)}`]
      : []),
    ...(run === 'running' && waiting !== null
      ? [`waiting, ${waiting.kind}: ${oneLine(waiting.reason)}; what to do: ${waiting.remedy}`]
      : []),
    ...refused.map(
      ({ check, measured, limit }) => `refused, ${check}: ${measured} (needs ${limit})`,
    ),
  ];
}
