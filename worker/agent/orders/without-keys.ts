/**
 * An agent without keys cannot tell who has sent a request. Unless its configuration accepts that,
 * it begins nothing new (OPS-8). A migration that is open continues, so that no node stays down.
 */
import { recordStore, type AgentContext } from '../../../activities/agent-context.ts';
import type { Finding, OwnActivityRequest } from '../../../activities/contract.ts';
import { gatherFindings } from '../../../activities/preflight/findings.ts';
import { fail } from '../../../core/errors.ts';
import type { ReplicaName } from '../../../core/ids.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';

/** A new workflow may continue a migration, or ask for its outcome. @throws `order.no-keys` */
export async function requireBegun(
  context: AgentContext,
  { input }: OwnActivityRequest,
): Promise<void> {
  const store = recordStore(context, input);
  if ((await store.read())?.migration?.id === input.migrationId) return;
  const journal = await readJournal(store.files, store.directory.journal);
  if (journal.some((line) => line['endedMigration'] === input.migrationId)) return;
  throw fail('order.no-keys', { host: context.config.host });
}

/** @throws `order.no-keys` */
export async function requireOpen(context: AgentContext, replica: ReplicaName): Promise<void> {
  if ((await recordStore(context, { replica }).read())?.migration != null) return;
  throw fail('order.no-keys', { host: context.config.host });
}

/** Preflight, so that a rollout is refused before any of its members is stopped. */
export async function noKeyFindings(
  context: AgentContext,
  replica: ReplicaName,
): Promise<readonly Finding[]> {
  const { findings, check } = gatherFindings();
  await check('signed orders', 'keys, or "enforce": false', async () => {
    await requireOpen(context, replica);
    return 'its open migration needs none';
  });
  return findings;
}
