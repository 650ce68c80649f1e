/** What holds for a status once every message has arrived. output-model.ts checks it. */
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../workflows/messages.ts';
import { showsClustersAlike, showsMembersAlike } from './screens.ts';

type Status = MigrationStatus | ClusterStatus | FleetStatus;

interface Around {
  /** Whether the run's validator would let this update pass. */
  accepts(name: string, given?: object): boolean;
  /** Undefined unless that workflow runs. */
  statusOf(workflowId: string): Status | undefined;
}

export type Rules<Of> = Readonly<Record<string, (status: Of, around: Around) => boolean>>;

/** @param updates by action, the update that it sends */
function offersExactly(updates: Readonly<Record<string, string>>): Rules<Status> {
  const rows = Object.entries(updates).map(([action, update]): [string, Rules<Status>[string]] => [
    `"${action}" is offered exactly if it is accepted`,
    ({ actions }, around) =>
      !actions.includes('throttle') || actions.includes(action) === around.accepts(update),
  ]);
  return Object.fromEntries(rows);
}

const ofEveryRun: Rules<Status> = {
  'a run is held exactly if its account names a hold': ({ paused, accounts, stage }) => {
    const holds = accounts?.[0]?.holds;
    // The stage of a run that has ended no longer shows a stop.
    if (holds === undefined || (stage === 'ended' && !paused)) return true;
    return holds.length > 0 === (paused || stage === 'stopped');
  },
  'a run that takes requests can be paused or resumed': ({ actions, paused, stage }) =>
    !actions.includes('throttle') ||
    (paused || stage === 'stopped'
      ? actions.includes('resume') && !actions.includes('pause')
      : actions.includes('pause')),
  'a wait has a reason, a remedy, and a start in the past': ({ waiting }) =>
    waiting === null ||
    (waiting.reason !== '' && waiting.remedy !== '' && waiting.sinceMs <= Date.now()),
  'a run that has ended waits for nothing': ({ outcome, waiting, actions }) =>
    outcome === null || (waiting === null && actions.length === 0),
};

export const migrationRules: Rules<MigrationStatus> = {
  ...ofEveryRun,
  ...offersExactly({ complete: 'complete', 'rollback --cancel': 'cancelRollback' }),
  'a rollback is accepted if it is offered, or to repeat one that is held': (status, around) =>
    around.accepts('rollback') === status.actions.includes('rollback') ||
    status.requested === 'rollback' ||
    !status.actions.includes('throttle'),
  'it waits for the end of a soak only in the soak': ({ waiting, phase }) =>
    !['soak', 'finalize'].includes(waiting?.kind ?? '') || phase?.startsWith('soak') === true,
  'its steps are listed in the order of their times': ({ timeline = [] }) =>
    timeline.every(
      ({ endedMs }, i) => (endedMs ?? Infinity) <= (timeline[i + 1]?.startedMs ?? Infinity),
    ),
};

export const clusterRules: Rules<ClusterStatus> = {
  ...ofEveryRun,
  ...offersExactly({ complete: 'complete', rollback: 'rollback' }),
  'it shows the wait and the direction that each member has': (
    { members, rollout, actions },
    around,
  ) =>
    members.every(({ member, report }) => {
      const own = around.statusOf(`replica/${rollout.cluster}/${member}`) as
        | MigrationStatus
        | undefined;
      const isOurs = own?.coordinator != null && own.input.migrationId === report?.migrationId;
      if (!isOurs || own.waiting === null || actions.length === 0) return true;
      const rollsBack = own.view?.rollingBack ?? false;
      return own.waiting.kind === report.waiting?.kind && rollsBack === report.rollingBack;
    }),
  'each member has the headline of its own screen': (status, around) =>
    showsMembersAlike(status, (id) => around.statusOf(id)),
  'each member’s stage agrees with its report': ({ members }) =>
    members.every(({ stage, report }) => {
      if (report === null || report.failed === true || stage === 'skipped') return true;
      if (stage === 'finalized' || stage === 'rolled-back') return report.outcome === stage;
      return stage !== 'moving' || report.outcome === null;
    }),
  'a rollout that soaks has no member left to move': ({ stage, members }) =>
    stage !== 'soaking' ||
    members.every((one) => !['pending', 'moving', 'failed'].includes(one.stage)),
};

export const fleetRules: Rules<FleetStatus> = {
  ...ofEveryRun,
  ...offersExactly({ complete: 'complete', rollback: 'rollback' }),
  'each cluster and member has the headline of its own screen': (status, around) =>
    showsClustersAlike(status, (id) => around.statusOf(id)),
  'each cluster that has begun is counted once': ({ counts: { total, begun, ...others } }) =>
    begun <= total && Object.values(others).reduce((sum, count) => sum + count) <= begun,
  'its waves add up to its counts': ({ waves, counts }) =>
    waves.some((wave) => wave.counts === undefined) ||
    (['moving', 'soaking', 'failed'] as const).every(
      (name) => waves.reduce((sum, wave) => sum + (wave.counts?.[name] ?? 0), 0) === counts[name],
    ),
  'each cluster is shown in the wave that has a place for it': ({ clusters, waves }) =>
    clusters.every(({ wave = 0 }) => waves[wave] !== undefined),
  'a wave is done only if none of its clusters is left to move': ({ waves }) =>
    waves.every(({ state, counts }) => state !== 'done' || !(counts?.moving || counts?.failed)),
};
