/** Adapts a cluster rollout for watching. */
import type { ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import { clusterView } from '../../core/view/cluster-view.ts';
import type { RunView, Wait } from '../../core/view/run-view.ts';
import type { ClusterStage, RolloutOutcome, RolloutWaiting } from '../../workflows/messages.ts';
import { oneLine } from '../text/output.ts';
import { stateText } from '../text/view-text.ts';
import { endingNews, progressNews, unansweredNews, type Watched } from './watched.ts';

/** The states that a rollout passes through if nothing fails. */
const way: readonly ClusterStage[] = ['preflight', 'moving', 'soaking', 'finalizing'];

export const rolloutOutcomes: readonly RolloutOutcome[] = [
  'finalized',
  'rolled-back',
  'partly',
  'abandoned',
];
const waits: readonly RolloutWaiting['kind'][] = [
  'approval',
  'finalize',
  'paused',
  'window',
  'frozen',
];

/** The values of `--until`, the usual ones first. */
export const clusterStates: readonly string[] = [
  ...waits,
  ...rolloutOutcomes,
  ...way,
  'failed',
  'rolling-back',
];

export function watchedCluster(report: ClusterReportSeen): Watched {
  const { run, status, failure } = report;
  const view = clusterView(report);
  if (status === null) return silent(run, failure, view);
  const { stage } = status;
  const { outcome, waiting, members } = view;
  const reached = outcome === 'finalized' ? way.length : way.indexOf(stage);
  const news = [
    `stage ${stage}`,
    ...members.flatMap(({ member, headline, reason, phase, progress }) => [
      `${member} ${stateText(headline)}${reason === null ? '' : `: ${oneLine(reason)}`}`,
      ...progressNews(`${member} ${phase ?? 'preflight'}:`, progress),
    ]),
    ...waitingNews(view),
    ...endingNews({ run, outcome }, failure),
  ];
  return {
    run,
    outcome,
    // A rollout that rolls its members back automatically is still running.
    needsOperator:
      waiting?.kind === 'failed' ||
      waiting?.kind === 'stopped' ||
      (status.finalizeRefusal !== undefined && stage === 'soaking'),
    awaitsComplete: waiting?.kind === 'finalize',
    news,
    hasReached: (state) =>
      state === outcome ||
      state === stage ||
      state === status.waiting?.kind ||
      state === waiting?.kind ||
      way.some((passed, i) => passed === state && i <= reached),
  };
}

export function waitingText({ kind, reason, remedy }: Wait): string {
  return `waiting, ${kind}: ${oneLine(reason)}; what to do: ${remedy}`;
}

/** Why it waits, and the command that lets it continue. */
export function waitingNews({ waiting, next }: RunView): string[] {
  return waiting === null
    ? []
    : [`${waitingText(waiting)}${next === null ? '' : `; next: ${next}`}`];
}

/** A rollout whose workflow did not answer. Its outcome is known all the same. */
export function silent(
  run: Watched['run'],
  failure: string | null,
  view: Pick<RunView, 'unanswered' | 'outcome'> = { unanswered: 'no answer', outcome: null },
): Watched {
  const { outcome } = view;
  return {
    run,
    outcome,
    needsOperator: false,
    awaitsComplete: false,
    news: [...unansweredNews(view), ...endingNews({ run, outcome }, failure)],
    hasReached: (state) =>
      state === outcome || (outcome === 'finalized' && way.some((passed) => passed === state)),
  };
}
