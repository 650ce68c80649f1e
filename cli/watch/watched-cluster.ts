/** A cluster's rollout, as it is watched. */
import type { ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import type { ClusterStage, RolloutOutcome, RolloutWaiting } from '../../workflows/messages.ts';
import { oneLine } from '../text/output.ts';
import { endingNews, tenthsText, type Watched } from './watched.ts';

/** Those that a rollout without trouble comes by. */
const way: readonly ClusterStage[] = ['preflight', 'moving', 'soaking', 'finalizing'];

export const rolloutOutcomes: readonly RolloutOutcome[] = [
  'finalized',
  'rolled-back',
  'partly',
  'abandoned',
];
const waits: readonly RolloutWaiting['kind'][] = ['approval', 'finalize', 'paused', 'window'];

/** What `--until` takes; the usual ones first. */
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
    // One that takes its members back by itself goes on.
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

/** Of a workflow that does not answer. */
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
