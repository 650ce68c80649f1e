/** What the screens of a migration, its cluster and its fleet show, as the API reads them. */
import { withLiveAccounts } from '../../client/resume/source-facts.ts';
import { clusterView, type ClusterReport } from '../../core/view/cluster-view.ts';
import { fleetView, soaksAsWhole } from '../../core/view/fleet-view.ts';
import type { Headline } from '../../core/view/headlines.ts';
import { replicaView } from '../../core/view/replica-view.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../workflows/messages.ts';
import { migrationReport, situated } from './next-steps.ts';

/** Undefined unless that workflow runs. */
type StatusOf = (workflowId: string) => MigrationStatus | ClusterStatus | FleetStatus | undefined;

function migrationsOf({ rollout, members }: ClusterStatus, statusOf: StatusOf) {
  return members.flatMap(({ member, migrationId, report }) => {
    const own = statusOf(`replica/${rollout.cluster}/${member}`) as MigrationStatus | undefined;
    const isOpen = own?.input.migrationId === migrationId && own.outcome === null;
    return isOpen && report !== null ? migrationReport(own) : [];
  });
}

function reportOf(status: ClusterStatus, statusOf: StatusOf) {
  const report = { run: 'running', status, migrations: migrationsOf(status, statusOf) };
  return situated(report, withLiveAccounts(report));
}

function ownScreen(status: ClusterStatus, statusOf: StatusOf): ReturnType<typeof clusterView> {
  return clusterView(reportOf(status, statusOf));
}

function isSame(a: Headline | null | undefined, b: Headline | undefined): boolean {
  return a?.text === b?.text && a?.tone === b?.tone;
}

export function showsMembersAlike(status: ClusterStatus, statusOf: StatusOf): boolean {
  const { members } = ownScreen(status, statusOf);
  return (
    status.outcome !== null ||
    migrationsOf(status, statusOf).every((own) => {
      const row = members.find(({ member }) => member === own.replica.member);
      return row?.headline.state === 'skipped' || isSame(row?.headline, replicaView(own).headline);
    })
  );
}

export function showsClustersAlike(status: FleetStatus, statusOf: StatusOf): boolean {
  const open = status.clusters.flatMap((reported) => {
    const own = statusOf(`cluster/${reported.cluster}`) as ClusterStatus | undefined;
    const isOurs = own?.rollout.rolloutId === status.rolloutId && own.actions.length > 0;
    return isOurs && reported.stage !== 'ended' ? { reported, own } : [];
  });
  const reports = open.flatMap(({ reported, own }): (ClusterReport & { cluster: string })[] =>
    soaksAsWhole(reported) ? [] : [{ cluster: reported.cluster, ...reportOf(own, statusOf) }],
  );
  const { waves } = fleetView(situated({ run: 'running', status }), { reports });
  const tiles = waves.flatMap(({ clusters }) => clusters);
  return (
    status.outcome !== null ||
    open.every(({ reported, own }) => {
      const tile = tiles.find(({ cluster }) => cluster === reported.cluster);
      const { headline, members } = ownScreen(own, statusOf);
      const hasSameMembers = tile?.members.every((chip, i) =>
        isSame(chip.headline, members[i]?.headline),
      );
      return isSame(tile?.headline, headline) && hasSameMembers === true;
    })
  );
}
