/** Finds the machine that stores a replica. */
import { queryTimeoutMs } from '../../client/temporal/workflow-calls.ts';
import { fail } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { ApiContext } from '../context.ts';
import { declaredMember, latestMigration, storedClusters } from './replica-placement.ts';

/**
 * Uses the replica's migration, or else the inventory.
 * @throws `migration.not-found`; `control.no-worker` if a migration exists but does not respond
 */
export async function hostOf(
  context: Pick<ApiContext, 'clients' | 'store'>,
  replica: ReplicaName,
): Promise<string> {
  const report = await latestMigration(context, replica);
  const said = report?.status?.input.host;
  if (said !== undefined) return said;
  const declared = declaredMember(await storedClusters(context), replica);
  if (declared !== undefined) return declared.host;
  const name = replicaText(replica);
  if (report === null) throw fail('migration.not-found', { replica: name });
  const action = `find the machine of ${name}`;
  throw fail('control.no-worker', { action, waitedMs: queryTimeoutMs });
}
