/** Adapts a fleet rollout for watching. */
import type { FleetReport } from '../../client/temporal/fleet-client.ts';
import { fleetView } from '../../core/view/fleet-view.ts';
import { tallyText } from '../../core/view/wave-view.ts';
import type { ClusterReport, FleetStatus, RolloutWaiting } from '../../workflows/messages.ts';
import { stateText } from '../text/view-text.ts';
import { rolloutOutcomes, silent, waitingNews } from './watched-cluster.ts';
import { endingNews, type Watched } from './watched.ts';

const stages: readonly FleetStatus['stage'][] = [
  'stopped',
  'budget-spent',
  'finalizing',
  'rolling-back',
];
const waits: readonly RolloutWaiting['kind'][] = [
  'wave-approval',
  'finalize',
  'paused',
  'window',
  'frozen',
];

/** The values of `--until`, the usual ones first. */
export const fleetStates: readonly string[] = [...waits, 'soaking', ...rolloutOutcomes, ...stages];

export function watchedFleet(report: FleetReport): Watched {
  const { run, status, failure } = report;
  const view = fleetView(report);
  if (status === null || view.counts === null) return silent(run, failure, view);
  const { stage, waiting } = status;
  const { outcome, total, counts, waves } = view;
  const { pending, moving, failed, soaking } = counts;
  const isSoaking = pending + moving + failed === 0 && soaking > 0;
  const kind = isAtSoakLimit(status) ? 'soak' : waiting?.kind;
  const news = [
    ...waves
      .filter(({ headline }) => headline.state !== 'pending')
      .flatMap(({ name, headline, clusters }) => [
        `${name} ${stateText(headline)}`,
        ...clusters.map((one) => `${one.cluster} ${stateText(one.headline)}`),
      ]),
    tallyText(total, counts),
    ...waitingNews(view),
    ...endingNews({ run, outcome }, failure),
  ];
  return {
    run,
    outcome,
    needsOperator:
      waiting?.kind === 'failed' || waiting?.kind === 'budget' || isLeftUnfinalized(status),
    awaitsComplete: kind === 'finalize',
    news,
    hasReached: (state) =>
      state === outcome ||
      state === stage ||
      state === kind ||
      (state === 'soaking' && (isSoaking || outcome === 'finalized')),
  };
}

/** Whether it waits for a finalize only so that more clusters can begin. */
function isAtSoakLimit({ waiting, counts, waves, policy, startedMs }: FleetStatus): boolean {
  const deadlineMs = startedMs + (policy.deadlineSeconds ?? Infinity) * 1000;
  const hasMore = counts.begun < (waves.at(-1)?.upTo ?? 0) && Date.now() < deadlineMs;
  const isFull = counts.soaking >= (policy.concurrency.soaking ?? Infinity);
  return waiting?.kind === 'finalize' && hasMore && isFull;
}

/** Its members have refused to finalize (CUT-19). */
export function hasRefused({ stage, waiting }: ClusterReport): boolean {
  return stage === 'soaking' && waiting?.code !== undefined;
}

/** Only clusters that have refused are left, and the policy does not try again. */
function isLeftUnfinalized({ waiting, clusters, policy }: FleetStatus): boolean {
  const isSoaking = waiting?.kind === 'finalize' || waiting?.kind === 'soak';
  return isSoaking && policy.finalize === 'manual' && clusters.every(hasRefused);
}
