/** Compares a rollout's start with what its id already stands for (OPS-17). */
import { fail } from '../../core/errors.ts';
import { clusterWorkflowId, dueMsOf, fleetWorkflowId } from '../../core/ids.ts';
import { recordDifference } from '../../core/migration/member-input.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { RunSources } from './run-sources.ts';

/** A start asks no more agents. A fleet's other clusters compare their records when they begin. */
const mostCompared = 300;

export function inputConflict(rollout: string, difference: string): Error {
  const actual = `it was started with another input: ${difference}`;
  return fail('rollout.conflict', { rollout, actual });
}

/**
 * @returns whether the store has this input for the id
 * @throws `rollout.conflict`
 */
export async function requireSameCluster(
  sources: RunSources,
  input: ClusterRollout,
): Promise<boolean> {
  const { cluster, rolloutId: id } = input;
  const recalled = await sources.recall({ subject: clusterWorkflowId(cluster), id, input });
  const { difference = null, kept = null, past = null, fleet = null } = recalled ?? {};
  if (difference !== null) throw inputConflict(id, difference);
  const isKnown = kept !== null || past !== null || fleet !== null;
  if (!isKnown) requireUnscheduled(id);
  if (kept?.kind !== 'cluster' || !kept.isVerified) await requireSameRecords(sources, [input]);
  return isKnown;
}

/** @throws `rollout.conflict` */
export async function requireSameFleet(
  sources: RunSources,
  given: {
    readonly fleet: string;
    readonly rolloutId: string;
    readonly snapshot: string;
    readonly rollouts: readonly ClusterRollout[];
  },
): Promise<void> {
  const { fleet, rolloutId: id, snapshot, rollouts } = given;
  const recalled = await sources.recall({ subject: fleetWorkflowId(fleet), id, withDetails: true });
  const pinned = recalled?.details?.pinned?.snapshot;
  if (pinned !== undefined && pinned !== snapshot)
    throw inputConflict(id, `its pinned configuration was ${pinned}, and is now ${snapshot}`);
  if (pinned !== undefined) return;
  requireUnscheduled(id);
  await requireSameRecords(
    sources,
    rollouts.map((one) => ({ ...one, rolloutId: id })),
  );
}

function requireUnscheduled(rollout: string): void {
  if (!(dueMsOf(rollout) > Date.now())) return;
  throw fail('rollout.conflict', {
    rollout,
    actual: 'its id is reserved for the run of a schedule',
  });
}

async function requireSameRecords(
  sources: RunSources,
  rollouts: readonly ClusterRollout[],
): Promise<void> {
  const replicas = rollouts
    .flatMap(({ cluster, members }) =>
      members.map(({ member, host }) => ({ replica: { cluster, member }, host })),
    )
    .slice(0, mostCompared);
  const inputs = (await sources.records(replicas, true)).flatMap(
    ({ record }) => record?.input ?? [],
  );
  for (const input of inputs) {
    const rollout = rollouts.find(({ cluster }) => cluster === input.replica.cluster);
    const difference = rollout === undefined ? null : recordDifference(rollout, input);
    if (rollout !== undefined && difference !== null)
      throw inputConflict(rollout.rolloutId, difference);
  }
}
