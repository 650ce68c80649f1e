/**
 * Finds a replica's record, or writes the first one, before the storage host serves the replica.
 * This runs under the lock that the writer of the replica's instances holds.
 */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { settleFormer } from '../../storage/binding/locations/former-mirror.ts';
import { missingStorage } from '../../storage/binding/locations/missing-storage.ts';
import { firstRecord } from '../../storage/binding/record/first-record.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { NamedPlaces } from '../../storage/binding/record/named-instances.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import type { PathLock } from '../../storage/files/file-layer.ts';
import { lockInstance } from '../../storage/files/instance-lock.ts';
import { absoluteUris } from '../../storage/uris/absolute-uris.ts';
import { openNamed, requireOwnName } from '../../storage/uris/open-checked-family.ts';
import { prepareFences, requireStorage, takeFromProcess } from '../handover/handover.ts';
import { keepIfInDoubt } from '../mirror/only-copy.ts';
import type { ServedReplicaOptions } from './served-replica-options.ts';

/**
 * Writes everything to the record that can be written before the handover, so that the process
 * waits less.
 */
export async function prepareTaking(options: ServedReplicaOptions): Promise<void> {
  const { files, families, stateDir, replica, by } = options;
  const store = new RecordStore({ files, stateDir, replica, now: () => new Date() });
  const record = await recordOf(store, { ...options, takes: true }, { mirrorIsLate: false });
  const hands = { store, families, by };
  await prepareFences(hands, await takeFromProcess(hands, record));
}

/** The lock of the process that writes to the replica's instances. @throws `instance.locked` */
export async function lockReplica(store: RecordStore): Promise<PathLock> {
  const { files, directory, replica } = store;
  const path = directory.lock;
  await (await files.open(path, (await files.stat(path)) ? 'read-write' : 'create')).close();
  const instance = replicaText(replica);
  return lockInstance(files, { instance, path, kind: 'exclusive', action: 'serve' });
}

/** Runs the work under that lock. @throws `instance.locked` */
export async function underReplicaLock<Result>(
  store: RecordStore,
  run: () => Promise<Result>,
): Promise<Result> {
  const lock = await lockReplica(store);
  try {
    return await run();
  } finally {
    await lock.release();
  }
}

/**
 * Returns the record, or writes the first one. The record must leave the replica to its process,
 * and its primary must exist. Nothing is written at a location before this has resolved (CUT-13).
 * @param mirrorIsLate the mirror's disk does not respond, and this process has had it open, as the
 *   record says
 */
export async function recordOf(
  store: RecordStore,
  options: ServedReplicaOptions,
  { mirrorIsLate }: { readonly mirrorIsLate: boolean },
): Promise<BindingRecord> {
  const { files, families, stateDir, replica, by } = options;
  return store.locked(async ({ record, write, confirm }) => {
    if (record !== null) {
      requireFamilies(families, record);
      requireFree(record);
      await requirePrimary(store, options, record.primary.uris);
      // A restored record from before a promotion would treat its primary as a mirror.
      const mirror = record.mirror?.stage === 'dual' && !mirrorIsLate ? record.mirror : null;
      const named = mirror === null ? [] : [urisNow(families, mirror.ref)];
      await requireNotNewer({ files, families, replica, record, named });
      await confirm();
      return record;
    }
    const uris = absoluteUris(families, options.uris);
    const named = options.named ?? (await NamedPlaces.read({ families, files, stateDir }));
    await named.claim(replica, uris);
    await requireNotNewer({ files, families, replica, record, named: [uris] });
    // A replica that is handed over existed, and its process may still have it open.
    if (options.takes === true) await requireStorage({ store, families }, uris);
    else await makePrimary(options);
    const next = firstRecord(replica, uris);
    return write({ next, audit: { event: 'serve', by, details: { primary: uris } } });
  });
}

/** @throws `replica.storage-lost` if it is taken from its process, else `instance.missing` */
async function requirePrimary(
  store: RecordStore,
  { files, families, takes }: ServedReplicaOptions,
  uris: InstanceUris,
): Promise<void> {
  if (takes === true) return requireStorage({ store, families }, uris);
  const actual = await missingStorage({ files, families }, uris);
  if (actual !== null) throw fail('instance.missing', { instance: uris.log, actual });
}

function requireFree({ replica, migration }: BindingRecord): void {
  if (migration === null || migration.mode !== 'stopped') return;
  throw fail('record.conflict', {
    action: 'serve',
    replica: replicaText(replica),
    required: 'no migration may have stopped it',
    actual: `${migration.id} has, and is in phase ${migration.phase}`,
  });
}

/**
 * Finishes the cleanup of a detached mirror that a kill interrupted. A failure does not prevent
 * serving. The primary must have been opened before (CUT-11).
 */
export async function settleLeft(
  store: RecordStore,
  options: ServedReplicaOptions,
  primary?: Instance,
): Promise<void> {
  const { files, families, by, log } = options;
  try {
    if (primary) await keepIfInDoubt(store, { files, families, primary, mirror: null }, by);
    await settleFormer(store, families, by);
  } catch (error) {
    const reason = messageOf(error);
    const replica = replicaText(store.replica);
    log(`${replica}: its former mirror could not be removed: ${reason}`, { replica }, 'warn');
  }
}

/**
 * Creates or finds the primary before the record names it, so that a record never names an instance
 * that never existed.
 * @throws what opening it throws
 */
async function makePrimary(options: ServedReplicaOptions): Promise<void> {
  const { families, files, uris, create } = options;
  const family = families.familyOf(uris);
  const isMade = create && (await family.occupied(uris, { files })) === null;
  // It is checked later, when it is read in full.
  const context = { files, readsAll: true };
  if (isMade) {
    // Beside another family's storage, an empty instance would be a node that has forgotten
    // everything.
    await requireOwnName(families, uris, context);
    await (await family.open(uris, 'create', context)).close();
  } else await (await openNamed(families, uris, context)).close();
}
