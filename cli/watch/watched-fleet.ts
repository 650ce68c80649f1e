/** Adapts a fleet rollout for watching. */
import type { FleetReport } from '../../client/temporal/fleet-client.ts';
import type { FleetStatus, RolloutWaiting } from '../../workflows/messages.ts';
import { rolloutOutcomes, silent, waitingText } from './watched-cluster.ts';
import { endingNews, type Watched } from './watched.ts';

const stages: readonly FleetStatus['stage'][] = [
  'stopped',
  'budget-spent',
  'finalizing',
  'rolling-back',
];
const waits: readonly RolloutWaiting['kind'][] = ['wave-approval', 'finalize', 'paused', 'window'];

/** The values of `--until`, the usual ones first. */
export const fleetStates: readonly string[] = [...waits, 'soaking', ...rolloutOutcomes, ...stages];

export function watchedFleet({ run, status, failure }: FleetReport): Watched {
  if (status === null) return silent(run, failure);
  const { stage, outcome, waiting, counts, waves, clusters } = status;
  const { total, begun, moving, failed, soaking, finalized, rolledBack } = counts;
  const isSoaking = begun === total && moving === 0 && failed === 0 && soaking > 0;
  const news = [
    `stage ${stage}`,
    ...waves
      .filter(({ state }) => state !== 'pending')
      .map(({ name, state }) => `${name} ${state}`),
    ...clusters.map(({ cluster, stage: at }) => `${cluster} ${at}`),
    `${finalized} of ${total} clusters finalized${rolledBack > 0 ? `, ${rolledBack} rolled back` : ''}`,
    ...(run === 'running' && waiting !== null ? [waitingText(waiting)] : []),
    ...endingNews({ run, outcome }, failure),
  ];
  return {
    run,
    outcome,
    needsOperator: waiting?.kind === 'failed' || waiting?.kind === 'budget',
    awaitsComplete: waiting?.kind === 'finalize',
    news,
    hasReached: (state) =>
      state === outcome ||
      state === stage ||
      state === waiting?.kind ||
      (state === 'soaking' && (isSoaking || outcome === 'finalized')),
  };
}
