/** Finds the machine and the source of a start that omits them. */
import type { HostedReplica } from '../../activities/contract.ts';
import { presentSources } from '../../client/current-sources.ts';
import type { MigrationReport } from '../../client/migrations.ts';
import type { DeclaredCluster, DeclaredMember } from '../../control/inventory/inventory-file.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { StartMigration } from '../../schemas/http/migration.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { reader, type ApiContext } from '../context.ts';
import { UnfitFields } from '../problems.ts';

export type Placement = Required<Pick<StartMigration, 'host' | 'agentId' | 'source'>>;

type Context = Pick<ApiContext, 'clients' | 'store'>;

type NamedStart = StartMigration & { readonly migrationId: string };

export async function storedClusters({ store }: Context): Promise<readonly DeclaredCluster[]> {
  return (await store.inventories.current())?.inventory.clusters ?? [];
}

export function declaredMember(
  inventory: readonly DeclaredCluster[],
  { cluster, member }: ReplicaName,
): DeclaredMember | undefined {
  const { members } = inventory.find((one) => one.cluster === cluster) ?? {};
  return members?.find((one) => one.member === member);
}

export function latestMigration(
  { clients }: Context,
  replica: ReplicaName,
): Promise<MigrationReport | null> {
  return clients(reader)
    .migrations.workflowStatus(replica)
    .catch((error: unknown) => {
      if (hasCode(error, 'migration.not-found')) return null;
      throw error;
    });
}

/** @throws {@link UnfitFields}, `agent.unreachable`, `migration.illegal-action` */
export async function placementOf(context: Context, start: NamedStart): Promise<Placement> {
  const declared = declaredMember(await storedClusters(context), start.replica);
  if (declared === undefined || declared.host !== (start.host ?? declared.host)) {
    const where = start.host === undefined ? '' : ` on machine ${start.host}`;
    const detail = `is missing, and the stored inventory does not have ${replicaText(start.replica)}${where}`;
    const missing = (['host', 'source'] as const).filter((field) => start[field] === undefined);
    throw new UnfitFields(missing.map((field) => ({ in: 'body', pointer: `/${field}`, detail })));
  }
  const { host } = declared;
  const agentId = start.agentId ?? declared.agentId;
  if (start.source !== undefined) return { host, agentId, source: start.source };
  const [asked] = await context.clients(reader).machines.replicas([host], { withInputs: true });
  if (!asked?.answer) throw fail('agent.unreachable', { host, reason: asked?.problem ?? '' });
  const source = await sourceOf(context, start, { declared, records: asked.answer });
  return { host, agentId, source };
}

/**
 * The replica's present storage. A repeated start gets the source of the first one, because it is
 * the same migration even if the replica has moved since.
 * @throws `migration.illegal-action`
 */
export async function sourceOf(
  context: Context,
  { replica, migrationId }: NamedStart,
  known: { readonly declared: DeclaredMember; readonly records: readonly HostedReplica[] },
): Promise<InstanceUris> {
  const { declared, records } = known;
  const name = replicaText(replica);
  const earlier = [
    records.find((one) => replicaText(one.replica) === name)?.input,
    (await latestMigration(context, replica))?.status?.input,
  ].find((input) => input?.migrationId === migrationId);
  if (earlier !== undefined) return earlier.source;
  const { moved, unsettled } = presentSources(
    families,
    { version: 1, clusters: [{ cluster: replica.cluster, labels: {}, members: [declared] }] },
    [{ host: declared.host, answer: records, problem: null }],
  );
  if (unsettled[0] === undefined) return moved[0]?.to ?? declared.source;
  throw fail('migration.illegal-action', {
    action: `start ${migrationId} as`,
    replica: name,
    required: 'its machine must report one source',
    actual: unsettled[0].note,
  });
}
