/** Finds the machine that stores a replica. */
import { queryTimeoutMs } from '../../client/temporal/workflow-calls.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { reader, type ApiContext } from '../context.ts';

/**
 * Uses the replica's migration, or else the inventory.
 * @throws `migration.not-found`; `control.no-worker` if a migration exists but does not respond
 */
export async function hostOf(
  { clients, store }: Pick<ApiContext, 'clients' | 'store'>,
  replica: ReplicaName,
): Promise<string> {
  const { migrations } = clients(reader);
  const report = await migrations.status(replica).catch((error: unknown) => {
    if (hasCode(error, 'migration.not-found')) return null;
    throw error;
  });
  const said = report?.status?.input.host;
  if (said !== undefined) return said;
  const found = await store.inventories.current();
  const cluster = found?.inventory.clusters.find((one) => one.cluster === replica.cluster);
  const declared = cluster?.members.find(({ member }) => member === replica.member);
  if (declared !== undefined) return declared.host;
  const name = replicaText(replica);
  if (report === null) throw fail('migration.not-found', { replica: name });
  const action = `find the machine of ${name}`;
  throw fail('control.no-worker', { action, waitedMs: queryTimeoutMs });
}
