/**
 * The handover of a replica between its process and its storage host
 * (docs/internals/storage-host-protocol.md, "Handover"). The holder file decides who owns it. The
 * steps before that write change nothing for the current holder, and the next holder completes the
 * steps after it.
 */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { BindingRecord, InstanceRef } from '../../schemas/binding-record.ts';
import { removeFence } from '../../storage/binding/fences/fence-file.ts';
import { instanceWriter } from '../../storage/binding/fences/instance-writer.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import {
  fencePath,
  parkedName,
  prepareFence,
  unfencePath,
} from '../../storage/binding/fences/path-fence.ts';
import { missingStorage, missingVote } from '../../storage/binding/locations/missing-storage.ts';
import { heldTag, readHolder, writeHolder } from '../../storage/binding/record/holder-file.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Family, InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { removeDurably } from '../../storage/files/durable-files.ts';
import { clearDeletionRequest } from '../replicas/deletion-request.ts';

export interface Hands {
  readonly store: RecordStore;
  readonly families: FamilyRegistry;
  /** For the journal. */
  readonly by: string;
}

/**
 * Checks that the storage host may open the replica. Completes a handover to the process that a
 * crash interrupted.
 * @throws `replica.with-process`
 */
export async function requireWithHost({ store, families, by }: Hands): Promise<void> {
  const { files, directory, replica } = store;
  const holder = await readHolder(files, directory.holder);
  if (holder?.by !== 'process') return;
  await leaveWithProcess({ store, families, by });
  const actual = 'its process owns it';
  throw fail('replica.with-process', { replica: replicaText(replica), actual });
}

/**
 * Checks that the storage of a replica that had state is still there (CUT-14).
 * @throws `replica.storage-lost`
 */
export async function requireStorage(
  { store, families }: Omit<Hands, 'by'>,
  uris: InstanceUris,
): Promise<void> {
  const where = { files: store.files, families };
  const actual = (await isHalfDeleted(store))
    ? 'its deletion was interrupted, so delete it again'
    : ((await missingStorage(where, uris)) ?? (await missingVote(where, uris)));
  if (actual === null) return;
  const replica = replicaText(store.replica);
  throw fail('replica.storage-lost', { replica, instance: instanceText(uris), actual });
}

/** Whether its process has begun a deletion, and has not finished it (CUT-22). */
export async function isHalfDeleted({ files, directory }: RecordStore): Promise<boolean> {
  return (await files.stat(directory.tombstone)) !== null;
}

/**
 * Checks that no process is writing the storage, because a fence would crash a program that takes
 * no locks.
 * @throws `instance.locked`
 */
export async function requireUnwritten({ store, families }: Hands): Promise<void> {
  const { files, directory, replica } = store;
  const holder = await readHolder(files, directory.holder);
  if (holder?.by !== 'process') return;
  const writer = await instanceWriter({ families, files }, holder.uris);
  if (writer === null) return;
  throw fail('instance.locked', { action: 'take', instance: replicaText(replica), holder: writer });
}

/**
 * Records where the storage will be once the storage host owns it. The process remains the owner
 * until the holder file changes too.
 */
export async function takeFromProcess(
  { store, by }: Hands,
  found: BindingRecord,
): Promise<BindingRecord> {
  const { files, directory } = store;
  const isNamed = found.primary.parkedTag === heldTag;
  const taken = isNamed
    ? found
    : await store.locked(async ({ record, write }) => {
        if (record === null) throw new Error('a replica that is taken has a record');
        const next = { ...record, primary: { ...record.primary, parkedTag: heldTag } };
        return write({ next, audit: { event: 'take', by, details: {} } });
      });
  // The watermark reflects what was acknowledged before the process owned the replica.
  if ((await files.stat(directory.watermark)) !== null) {
    await removeDurably(files, directory.watermark);
  }
  return taken;
}

/** Writes the fences in advance, so that {@link holdByHost} only has to put them in place. */
export async function prepareFences(hands: Hands, { primary }: BindingRecord): Promise<void> {
  const { files, replica } = hands.store;
  const owner = { replica: replicaText(replica), migration: heldTag };
  for (const place of heldPlaces(hands.families, primary)) await prepareFence(files, place, owner);
}

/**
 * Writes the holder file, and fences the storage. From here on the storage host owns the replica,
 * whatever happens. When this resolves, fences are at the paths that the replica's process may
 * open.
 */
export async function holdByHost(hands: Hands, { primary }: BindingRecord): Promise<void> {
  const { files, directory, replica } = hands.store;
  await writeHolder(files, directory.holder, { by: 'host', uris: primary.uris });
  if (primary.parkedTag !== heldTag) return;
  const owner = { replica: replicaText(replica), migration: heldTag };
  // The process is waiting, and in parallel these take only as long as one.
  const fenced = await Promise.allSettled(
    heldPlaces(hands.families, primary).map((place) => fencePath(files, place, owner)),
  );
  for (const result of fenced) if (result.status === 'rejected') throw result.reason;
}

/**
 * Makes the storage, which must be closed, end with whole entries. A partial write of a killed
 * storage host is truncated, because plain braft would refuse it.
 * @throws why a storage host could not write after these entries
 */
export async function completeWrites({ store, families }: Hands): Promise<void> {
  const record = await store.read();
  if (record === null) return;
  const uris = urisNow(families, record.primary);
  await (await families.open(uris, 'read-write', { files: store.files })).close();
}

/** Converts a database, which must be closed, to the format that its process opens (FAM-13). */
export async function convertForProcess({ store, families }: Hands): Promise<void> {
  const record = await store.read();
  if (record === null) return;
  const uris = urisNow(families, record.primary);
  await families.familyOf(uris).inProcess?.convert(uris, { files: store.files });
}

/**
 * Hands the replica over to its process. The storage is closed, and the caller holds the replica's
 * lock.
 * @returns where the process finds it
 */
export async function giveToProcess(hands: Hands): Promise<InstanceUris> {
  const { store, families } = hands;
  const { files, directory } = store;
  const record = await store.read();
  if (record === null) throw new Error('a replica that is given back has a record');
  const { primary } = record;
  if (primary.parkedTag === heldTag) {
    await requireStorage(hands, primary.uris);
    for (const place of heldPlaces(families, primary)) await unfencePath(files, place);
  }
  await clearDeletionRequest(store);
  await writeHolder(files, directory.holder, { by: 'process', uris: primary.uris });
  await leaveWithProcess(hands);
  return primary.uris;
}

/** Records that the storage is at its own paths, and leaves no fence beside them. */
export async function leaveWithProcess({ store, families, by }: Hands): Promise<void> {
  await store.locked(async ({ record, write }) => {
    if (record?.primary.parkedTag !== heldTag) return;
    await requireStorage({ store, families }, record.primary.uris);
    for (const { parked } of heldPlaces(families, record.primary)) {
      await removeFence(store.files, parked);
    }
    const next = { ...record, primary: { ...record.primary, parkedTag: null } };
    await write({ next, audit: { event: 'give', by, details: {} } });
  });
}

function heldPlaces(families: FamilyRegistry, { uris }: InstanceRef) {
  return ownPaths(families, uris).map((path) => ({ path, parked: parkedName(path, heldTag) }));
}

/** Describes what keeps the replica with its storage host; null if nothing does. */
export function whyInUse({ migration, mirror, former }: BindingRecord): string | null {
  if (migration !== null) return `migration ${migration.id} owns it, in phase ${migration.phase}`;
  if (mirror !== null) return `it has a mirror at ${mirror.ref.uris.log}`;
  if (former !== null) return `a mirror that was detached is still at ${former.ref.uris.log}`;
  return null;
}

/**
 * Why the storage host keeps a replica that its process requests; null if the process may have it.
 */
export function whyKept(
  families: FamilyRegistry,
  record: BindingRecord,
  schemes: readonly string[],
): string | null {
  return whyInUse(record) ?? whyUnopenable(families, record.primary.uris, schemes);
}

/** Why a process that knows these schemes and formats cannot open the storage; null if it can. */
export function whyUnopenable(
  families: FamilyRegistry,
  uris: InstanceUris,
  schemes: readonly string[],
): string | null {
  const family = families.familyOf(uris);
  if (canOpen(family, schemes)) return null;
  return `it is on ${family.name}, which its process cannot open`;
}

/**
 * Whether a process can open the family.
 * @param opens the schemes and the formats that a process has announced
 */
export function canOpen(family: Family, opens: readonly string[]): boolean {
  return family.schemes.some((scheme) => opens.includes(scheme)) || isConverted(family, opens);
}

/** Whether the process opens the family only in its format for processes. */
export function isConverted({ inProcess }: Family, opens: readonly string[]): boolean {
  return inProcess !== undefined && opens.includes(inProcess.format);
}
