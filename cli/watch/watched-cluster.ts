/** Adapts a cluster rollout for watching. */
import type { ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import type { ClusterStage, RolloutOutcome, RolloutWaiting } from '../../workflows/messages.ts';
import { oneLine } from '../text/output.ts';
import { endingNews, tenthsText, type Watched } from './watched.ts';

/** The states that a rollout passes through if nothing fails. */
const way: readonly ClusterStage[] = ['preflight', 'moving', 'soaking', 'finalizing'];

export const rolloutOutcomes: readonly RolloutOutcome[] = [
  'finalized',
  'rolled-back',
  'partly',
  'abandoned',
];
const waits: readonly RolloutWaiting['kind'][] = ['approval', 'finalize', 'paused', 'window'];

/** The values of `--until`, the usual ones first. */
export const clusterStates: readonly string[] = [
  ...waits,
  ...rolloutOutcomes,
  ...way,
  'failed',
  'rolling-back',
];

export function watchedCluster({ run, status, failure, migrations }: ClusterReportSeen): Watched {
  if (status === null) return silent(run, failure);
  const { stage, outcome, waiting, members } = status;
  const reached = outcome === 'finalized' ? way.length : way.indexOf(stage);
  const news = [
    `stage ${stage}`,
    ...members.map(
      ({ member, stage: at, reason }) =>
        `${member} ${at}${at === 'failed' && reason !== null ? `: ${oneLine(reason)}` : ''}`,
    ),
    ...migrations.flatMap(({ replica, progress }) =>
      progress === null
        ? []
        : tenthsText(
            `${replica.member} ${progress.phase}:`,
            progress.bytesDone,
            progress.bytesTotal,
          ),
    ),
    ...(run === 'running' && waiting !== null ? [waitingText(waiting)] : []),
    ...endingNews({ run, outcome }, failure),
  ];
  return {
    run,
    outcome,
    // A rollout that rolls its members back automatically is still running.
    needsOperator: waiting?.kind === 'failed' || waiting?.kind === 'stopped',
    awaitsComplete: waiting?.kind === 'finalize',
    news,
    hasReached: (state) =>
      state === outcome ||
      state === stage ||
      state === waiting?.kind ||
      way.some((passed, i) => passed === state && i <= reached),
  };
}

export function waitingText({ kind, reason, remedy }: RolloutWaiting): string {
  return `waiting, ${kind}: ${oneLine(reason)}; what to do: ${remedy}`;
}

/** The status of a workflow that does not respond. */
export function silent(run: Watched['run'], failure: string | null): Watched {
  const text = 'the workflow does not answer: is a control worker running?';
  return {
    run,
    outcome: null,
    needsOperator: false,
    awaitsComplete: false,
    news: [text, ...endingNews({ run, outcome: null }, failure)],
    hasReached: () => false,
  };
}
