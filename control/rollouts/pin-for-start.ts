/**
 * Chooses the pinned configuration for the start of a fleet's rollout. Its digest also covers the
 * requester and an id. Anybody may continue a rollout, including one that a schedule has started,
 * so a repeated start needs only the same clusters and policy.
 */
import { assert, fail, hasCode } from '../../core/errors.ts';
import { firstDifference } from '../../core/migration/input-difference.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ControlStore } from '../store/control-store.ts';
import { pinnedClusters } from './outdated-schedule.ts';
import { pinnedOf } from './pinned-configuration-table.ts';

/**
 * @returns the digest of a configuration that is stored durably
 * @throws `rollout.conflict` if the rollout has begun with other clusters or another policy
 */
export async function pinForStart(
  store: ControlStore,
  { fleet, rollouts }: { readonly fleet: string; readonly rollouts: readonly ClusterRollout[] },
): Promise<string> {
  const [first] = rollouts;
  assert(first !== undefined, 'a rollout is of one cluster or more');
  const digest = await store.rollouts.pinned({ fleet, rolloutId: first.rolloutId });
  const earlier = digest === null ? null : await store.snapshots.info(digest).catch(unlessUnknown);
  if (earlier === null) return store.snapshots.put(rollouts);
  const { rolloutId, requestedBy } = earlier;
  const asEarlier = pinnedOf(rollouts.map((one) => ({ ...one, rolloutId, requestedBy })));
  if (asEarlier.digest === earlier.digest) return earlier.digest;
  const before = { policy: earlier.policy, clusters: await pinnedClusters(store, earlier.digest) };
  const actual = `it was started with a different inventory or policy: ${differenceOf(before, asEarlier)}`;
  throw fail('rollout.conflict', { rollout: first.rolloutId, actual });
}

type Pinned = Pick<ReturnType<typeof pinnedOf>, 'policy' | 'clusters'>;

function differenceOf(before: Pinned, now: Pinned): string {
  const byName = ({ policy, clusters }: Pinned) => ({
    policy,
    clusters: Object.fromEntries(
      clusters.map(({ cluster, members }) => [
        cluster,
        Object.fromEntries(members.map((one) => [one.member, one])),
      ]),
    ),
  });
  const difference = firstDifference(byName(before), byName(now)) ?? 'their order has changed';
  return difference.length > 500 ? `${difference.slice(0, 500)}…` : difference;
}

function unlessUnknown(error: unknown): null {
  if (hasCode(error, 'snapshot.unknown')) return null;
  throw error;
}
