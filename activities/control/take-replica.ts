/** Takes the replica for a workflow, and reads its record. */
import { fail } from '../../core/errors.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { recoveryOf, wasRescued } from '../../storage/binding/migration/operator-recovery.ts';
import { firstLease, ownReplica } from '../../storage/binding/migration/replica-lease.ts';
import { readControl } from '../../storage/binding/record/control-file.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { namingAlone, requireUnnamed } from '../../storage/binding/record/named-instances.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';
import {
  checkAddressee,
  checkRoots,
  presentView,
  recordStore,
  viewOf,
  type AgentContext,
} from '../agent-context.ts';
import type {
  BindingAnswer,
  BindingRequest,
  RequestedControl,
  OwnActivityRequest,
  OwnAnswer,
} from '../contract.ts';
import { includedVaultDb } from '../preflight/compaction-checks.ts';
import { alarmsOf } from '../steps/live/host-reports.ts';
import { modeOf, sharedStatus } from '../steps/live/storage-host-calls.ts';

/**
 * Makes the record name this migration, or takes it over from an earlier run.
 * @throws `migration.conflict`, `record.conflict`, `record.superseded`, `record.stamp-newer`,
 *   `path.not-allowed`
 */
export async function own(context: AgentContext, request: OwnActivityRequest): Promise<OwnAnswer> {
  const { input, agentId, computer } = request;
  checkAddressee(context, { ...input, agentId, ...(computer !== undefined && { computer }) });
  await checkRoots(context, [input.source, input.target]);
  if (inputDigest(input) !== request.inputDigest) {
    throw fail('migration.conflict', {
      migration: input.migrationId,
      actual: 'the digest does not match the input',
    });
  }
  const store = recordStore(context, input);
  const { files, families } = context;
  const { replica, source, target } = input;
  const record = await store.read();
  requireFamilies(families, record);
  await requireNotNewer({ files, families, replica, record, named: [source, target] });
  const owned = await ownReplica(store, {
    ...request,
    families,
    mode: await modeOf(context, input),
    vaultDb: await includedVaultDb(context, input),
    naming: (write) =>
      namingAlone(files, context.config.stateDir, async () => {
        await requireFree(context, input);
        return write();
      }),
  });
  if (owned.kind === 'ended') {
    const mayBe = owned.result === 'rolled-back' && input.policy.rescueAfterSeconds !== undefined;
    return mayBe && (await wasRescued(store, input.migrationId))
      ? { ...owned, isRescued: true }
      : owned;
  }
  const control = await controlOf(store, input.migrationId);
  return { kind: 'owned', view: viewOf(owned.record, input.migrationId), control };
}

/**
 * The pause and throttle that an earlier run of this migration left on the machine, or null. They
 * keep a migration paused and throttled when it is taken over. The file may still hold the values
 * of an earlier migration, whose leases are smaller.
 */
async function controlOf(
  store: RecordStore,
  migrationId: string,
): Promise<RequestedControl | null> {
  const { files, directory } = store;
  // An unreadable file holds no request that could be obeyed.
  const found = await readControl(files, directory).catch(() => null);
  if (found === null || found.order.lease < (await firstLease(store, migrationId))) return null;
  const { paused, bytesPerSecond } = found;
  return { paused, bytesPerSecond };
}

/**
 * Checks that source and target can be recorded, and belong to no other replica.
 * @throws `uri.invalid`, `instance.named-by-record`
 */
export async function requireFree(context: AgentContext, input: MigrationInput): Promise<void> {
  const { files, families } = context;
  const { stateDir } = context.config;
  for (const uris of [input.source, input.target]) {
    requestedUris(families, uris);
    await requireUnnamed({ families, files, stateDir, uris, except: input.replica });
  }
}

export async function readBinding(
  context: AgentContext,
  request: BindingRequest,
): Promise<BindingAnswer | null> {
  checkAddressee(context, request);
  const store = recordStore(context, request);
  const record = await store.read();
  if (record === null) return null;
  const recovery = await recoveryOf(store, record);
  const alarms = request.withAlarms && (await alarmsOf(sharedStatus(context, request.replica)));
  const input = request.withInput && record.migration?.input;
  return {
    ...presentView(record),
    ...(recovery && { recovery }),
    ...alarms,
    ...(input && { input }),
  };
}
