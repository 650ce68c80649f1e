/** Finds the other clusters that the migration of some replicas would touch. Pure. */
import type { MachineSurvey } from '../../client/temporal/machine-survey.ts';
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { MachinePlaces } from '../../control/inventory/overlapping-paths.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import type { Asked } from '../../workflows/questions/read-machines.ts';
import type { Footprint } from './limit-verdict.ts';

export type Touched = Pick<MigrationInput, 'replica' | 'host' | 'source' | 'target' | 'mode'>;

export interface Surroundings {
  readonly inventory: readonly DeclaredCluster[];
  /** The answers of the machines that were asked. A node on any other machine does not stop. */
  readonly surveys: readonly Asked<MachineSurvey>[];
  /** A new migration must not use another replica's storage, even within one team. */
  readonly isStart: boolean;
}

type Reach = Pick<Footprint, 'others' | 'doubt'>;

export function reachOf(touched: readonly Touched[], around: Surroundings): Reach {
  const all = touched.flatMap((one) => [byStorage(one, around), byProcess(one, around)]);
  return {
    others: all.flatMap(({ others }) => others),
    doubt: all.find(({ doubt }) => doubt !== null)?.doubt ?? null,
  };
}

function byStorage(touched: Touched, { inventory, surveys, isStart }: Surroundings): Reach {
  const { host, source, target } = touched;
  const name = replicaText(touched.replica);
  const declared = declaredOn(inventory, host);
  const recorded = surveys.find((one) => one.host === host)?.answer?.replicas ?? [];
  const stored = [
    ...declared.map(({ replica, uris }) => ({ replica, all: [uris] })),
    ...recorded.map(({ replica, uris, input }) => ({
      replica,
      all: [uris, input?.source, input?.target].filter((one) => one !== undefined),
    })),
  ];
  const others = stored
    .filter(({ replica }) => replicaText(replica) !== name)
    .filter(({ all }) => all.some((uris) => overlaps(source, uris) || overlaps(target, uris)))
    .map(({ replica }) => ({
      cluster: replica.cluster,
      because: `the source or target of ${name} overlaps the storage of ${replicaText(replica)} on machine ${host}`,
    }));
  if (!declared.some(({ replica }) => replicaText(replica) === name)) {
    return { others, doubt: `the stored inventory does not have ${name} on machine ${host}` };
  }
  return { others, doubt: isStart ? (others[0]?.because ?? null) : null };
}

function byProcess({ replica, host, mode }: Touched, { inventory, surveys }: Surroundings): Reach {
  const survey = surveys.find((one) => one.host === host);
  if (survey === undefined) return { others: [], doubt: null };
  const name = replicaText(replica);
  const isOwn = (one: { readonly replica: ReplicaName }): boolean =>
    replicaText(one.replica) === name;
  const process = survey.answer?.processes.find(isOwn);
  if (process === undefined) {
    const problem = survey.problem ?? 'its agent or a control worker is older than 0.11.0';
    const doubt = `machine ${host} has not reported what ${name} shares with other clusters: ${problem}`;
    return { others: [], doubt };
  }
  if ((mode ?? process.mode) === 'live') return { others: [], doubt: null };
  const declared = declaredOn(inventory, host);
  const named = declared.find(isOwn)?.process ?? null;
  const together = declared.filter((one) => named !== null && one.process === named);
  const clusters = [...process.clusters, ...together.map((one) => one.replica.cluster)];
  const because = (cluster: string): string => `stopping ${name} also stops a member of ${cluster}`;
  return {
    others: clusters.map((cluster) => ({ cluster, because: because(cluster) })),
    doubt: null,
  };
}

function declaredOn(
  inventory: readonly DeclaredCluster[],
  machine: string,
): { replica: ReplicaName; uris: InstanceUris; process: string | null }[] {
  return inventory.flatMap(({ cluster, members }) =>
    members
      .filter(({ host }) => host === machine)
      .map(({ member, source, process }) => ({
        replica: { cluster, member },
        uris: source,
        process,
      })),
  );
}

function overlaps(one: InstanceUris, other: InstanceUris): boolean {
  const places = new MachinePlaces(families);
  places.take({ host: '', uris: one, owner: 'one' });
  return places.take({ host: '', uris: other, owner: 'other' }) !== null;
}
