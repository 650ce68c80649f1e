/** Takes the replica for a workflow, and reads its record. */
import { fail } from '../../core/errors.ts';
import { launcherVariable } from '../../core/migrate-launcher.ts';
import { unknownAuthor } from '../../core/decisions/decision.ts';
import { hasStoppedNode } from '../../core/migration/step-facts.ts';
import { isNodeDown } from '../../core/phases.ts';
import type { MigrationState } from '../../schemas/binding-record.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { readLocalPause } from '../../storage/binding/migration/local-pause.ts';
import {
  lastRescue,
  recoveredBy,
  recoveryOf,
  wasRescued,
} from '../../storage/binding/migration/operator-recovery.ts';
import { firstLease, ownReplica } from '../../storage/binding/migration/replica-lease.ts';
import {
  awaitedRescue,
  forgetEndedHold,
  machineNotes,
  readContact,
  writeContact,
} from '../../storage/binding/migration/rescue-terms.ts';
import { readControl, readHolds } from '../../storage/binding/record/control-file.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { journaledOf } from '../../storage/binding/record/journal-times.ts';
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
  BindingView,
  RequestedControl,
  OwnActivityRequest,
  OwnAnswer,
} from '../contract.ts';
import { hooksOf } from '../hooks/hook-step.ts';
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
  const { failedRescue } = record === null ? {} : await machineNotes(store, record);
  const isRecovery = recoveredBy(request.claim) !== null;
  if (isRecovery && record !== null) await forgetEndedHold(store, record);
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
  const { migrationId } = input;
  const rescues = request.rescues === true && hasDefaultRescue(context, input);
  const isRescued = async (isBack: boolean): Promise<boolean> =>
    isBack &&
    (rescues || input.policy.rescueAfterSeconds !== undefined) &&
    wasRescued(store, migrationId);
  const isAgain = owned.kind === 'ended' || record?.migration?.id === migrationId;
  const journaled = isAgain ? await journaledOf(store, migrationId) : null;
  const past = isAgain ? await lastRescue(store, migrationId) : null;
  const rescue = past && {
    rescue: { ...past, ...(failedRescue && { reason: failedRescue.reason }) },
  };
  if (owned.kind === 'ended') {
    const rescued =
      (await isRescued(owned.result === 'rolled-back')) && ({ isRescued: true } as const);
    return { ...owned, ...rescued, ...rescue, ...(journaled && { journaled }) };
  }
  const view = viewOf(owned.record, migrationId);
  if (!isRecovery) await followOwner(store, view, { request, rescues });
  const localPause = await readLocalPause(store, owned.record);
  return {
    kind: 'owned',
    view,
    control: await controlOf(store, migrationId),
    ...(journaled && { journaled }),
    ...rescue,
    ...(localPause && { localPause }),
    ...(request.rescues && !rescues && { declinesRescue: true }),
    ...((await isRescued(view.rollingBack)) && { isRescued: true }),
  };
}

/**
 * Replaces the rescue settings that an earlier workflow left on the machine, even if the new
 * workflow never contacts the agent again.
 */
async function followOwner(
  store: RecordStore,
  { phase, lease, step }: BindingView,
  { request, rescues }: { readonly request: OwnActivityRequest; readonly rescues: boolean },
): Promise<void> {
  const { migrationId } = request.input;
  if (!rescues && (await readContact(store, migrationId).catch(() => null)) === null) return;
  const holds = request.holds === true;
  await writeContact(store, { migrationId, holds, rescues, lease, step }).catch(
    (error: unknown) => {
      // No node is stopped without its rescue, but a full disk must not refuse a takeover.
      if (rescues && phase === 'stop') throw error;
    },
  );
}

/**
 * Whether the default rescue applies. It does not under `migrate`, which rescues and retries by
 * itself, or without a start hook, when only a person starts the node.
 */
function hasDefaultRescue(context: AgentContext, { replica }: MigrationInput): boolean {
  return process.env[launcherVariable] === undefined && hooksOf(context, replica).start !== 'none';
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
  const holds = paused ? await readHolds(store, found.order) : null;
  return { paused, bytesPerSecond, ...(holds && { holds }) };
}

async function holdsAndStart(
  store: RecordStore,
  { id: migrationId, mode, phase, results }: MigrationState,
): Promise<
  Pick<
    BindingAnswer,
    'holds' | 'bytesPerSecond' | 'startedMs' | 'awaitsRescue' | 'isUnstopped' | 'isUnstarted'
  >
> {
  const control = await controlOf(store, migrationId);
  const { paused, holds = paused ? [{ kind: 'paused', ...unknownAuthor } as const] : [] } =
    control ?? {};
  const throttle = control && { bytesPerSecond: control.bytesPerSecond };
  const journaled = await journaledOf(store, migrationId);
  const rescue = (await awaitedRescue(store))?.failed === null && { awaitsRescue: true };
  const decided = results.findLast(({ next }) => next === 'rollback-stop');
  const isUnstarted = phase === 'rollback-stop' && isNodeDown(mode, decided?.did ?? null);
  const unstopped = !hasStoppedNode(results) && { isUnstopped: true };
  return {
    holds,
    ...throttle,
    ...rescue,
    ...unstopped,
    ...(isUnstarted && { isUnstarted }),
    ...(journaled && { startedMs: journaled.startedMs }),
  };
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
    ...(await machineNotes(store, record)),
    ...alarms,
    ...(input && { input }),
    ...(request.withHolds && record.migration && (await holdsAndStart(store, record.migration))),
  };
}
