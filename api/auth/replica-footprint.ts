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

export interface Touched extends Pick<
  MigrationInput,
  'replica' | 'host' | 'source' | 'target' | 'mode'
> {
  /** A start that repeats a running rollout claims no new storage for this member. */
  readonly isRunning?: boolean;
}

/** The source and the target of a member, which a running rollout will use. */
export interface PinnedStorage extends Pick<Touched, 'replica' | 'host'> {
  readonly rolloutId: string;
  readonly all: readonly InstanceUris[];
}

export interface Surroundings {
  readonly inventory: readonly DeclaredCluster[];
  /** The answers of the machines that were asked. A node on any other machine does not stop. */
  readonly surveys: readonly Asked<MachineSurvey>[];
  /** A new migration must not use another replica's storage, even within one team. */
  readonly isStart: boolean;
  readonly pinned?: readonly PinnedStorage[];
}

type Reach = Pick<Footprint, 'others' | 'doubt' | 'mayPass'>;

export function reachOf(touched: readonly Touched[], around: Surroundings): Reach {
  const all = touched.flatMap((one) => [byStorage(one, around), byProcess(one, around)]);
  const doubts = all.filter(({ doubt }) => doubt !== null);
  const first = doubts.find(({ mayPass }) => mayPass !== true) ?? doubts[0];
  return { doubt: null, ...first, others: all.flatMap(({ others }) => others) };
}

function byStorage(touched: Touched, around: Surroundings): Reach {
  const { host } = touched;
  const name = replicaText(touched.replica);
  const isNew = around.isStart && touched.isRunning !== true;
  const used = isNew ? [touched.source, touched.target] : sourceInUse(touched, around);
  const others = storageOn(host, around, isNew)
    .filter(({ replica }) => replicaText(replica) !== name)
    .filter(({ all }) => all.some((theirs) => used.some((uris) => overlaps(uris, theirs))))
    .map(({ replica, rolloutId }) => {
      const whose = rolloutId === undefined ? 'of' : `that rollout ${rolloutId} has pinned for`;
      return {
        cluster: replica.cluster,
        because: `the source or target of ${name} overlaps the storage ${whose} ${replicaText(replica)} on machine ${host}`,
      };
    });
  if (!declaredOn(around.inventory, host).some(({ replica }) => replicaText(replica) === name)) {
    return { others, doubt: `the stored inventory does not have ${name} on machine ${host}` };
  }
  return { others, doubt: isNew ? (others[0]?.because ?? null) : null };
}

/**
 * A run that has begun is judged only by a source that its replica has not left. A team that takes
 * its target must not lock its owner out, and the agent refuses a target that is occupied.
 */
function sourceInUse({ replica, host, source }: Touched, around: Surroundings): InstanceUris[] {
  const own = recordedOn(host, around).find(
    (one) => replicaText(one.replica) === replicaText(replica),
  );
  const hasLeft = own?.uris !== undefined && own.input === undefined && !overlaps(own.uris, source);
  return hasLeft ? [] : [source];
}

function storageOn(
  host: string,
  around: Surroundings,
  withTargets: boolean,
): (Pick<PinnedStorage, 'replica' | 'all'> & { readonly rolloutId?: string })[] {
  const { inventory, pinned = [] } = around;
  return [
    ...declaredOn(inventory, host).map(({ replica, uris }) => ({ replica, all: [uris] })),
    ...recordedOn(host, around).map(({ replica, uris, input }) => {
      const all = withTargets ? [uris, input?.source, input?.target] : [input?.source ?? uris];
      return { replica, all: all.filter((one) => one !== undefined) };
    }),
    ...pinned.filter((one) => withTargets && one.host === host),
  ];
}

function recordedOn(host: string, { surveys }: Surroundings): MachineSurvey['replicas'] {
  return surveys.find((one) => one.host === host)?.answer?.replicas ?? [];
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
    return { others: [], doubt, mayPass: survey.answer === null };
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
