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
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { removeDurably } from '../../storage/files/durable-files.ts';

export interface Hands {
  readonly store: RecordStore;
  readonly families: FamilyRegistry;
  /** For the journal. */
  readonly by: string;
}

/**
 * The host may open the replica. What a crash left of giving it back is completed.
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
 * The storage of a replica that had state is still there (CUT-14).
 * @throws `replica.storage-lost`
 */
export async function requireStorage(
  { store, families }: Omit<Hands, 'by'>,
  uris: InstanceUris,
): Promise<void> {
  const where = { files: store.files, families };
  const actual = (await missingStorage(where, uris)) ?? (await missingVote(where, uris));
  if (actual === null) return;
  const replica = replicaText(store.replica);
  throw fail('replica.storage-lost', { replica, instance: instanceText(uris), actual });
}

/**
 * Nobody writes the storage that its process had: a fence would end a program that takes no locks.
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
 * The record says where the storage will lie when the host has it. Until the holder file says that
 * too, the process has it as before.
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
  // It says what was acknowledged before the process had it.
  if ((await files.stat(directory.watermark)) !== null) {
    await removeDurably(files, directory.watermark);
  }
  return taken;
}

/** Fences lie ready: {@link holdByHost} only puts them up. */
export async function prepareFences(hands: Hands, { primary }: BindingRecord): Promise<void> {
  const { files, replica } = hands.store;
  const owner = { replica: replicaText(replica), migration: heldTag };
  for (const place of heldPlaces(hands.families, primary)) await prepareFence(files, place, owner);
}

/**
 * From here on the host has the replica, whatever happens. Fences stand at the paths that its
 * process may open when it has resolved.
 */
export async function holdByHost(hands: Hands, { primary }: BindingRecord): Promise<void> {
  const { files, directory, replica } = hands.store;
  await writeHolder(files, directory.holder, { by: 'host', uris: primary.uris });
  if (primary.parkedTag !== heldTag) return;
  const owner = { replica: replicaText(replica), migration: heldTag };
  // Its process waits: together they take as long as one.
  const fenced = await Promise.allSettled(
    heldPlaces(hands.families, primary).map((place) => fencePath(files, place, owner)),
  );
  for (const result of fenced) if (result.status === 'rejected') throw result.reason;
}

/**
 * The storage, which nobody has open, ends with whole entries: what a host that was killed left of
 * a write is cut off. Plain braft would refuse it.
 * @throws why a host could not write after them
 */
export async function completeWrites({ store, families }: Hands): Promise<void> {
  const record = await store.read();
  if (record === null) return;
  const uris = urisNow(families, record.primary);
  await (await families.open(uris, 'read-write', { files: store.files })).close();
}

/**
 * Gives the replica to its process. The storage is closed, and the caller holds the replica's lock.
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
  await writeHolder(files, directory.holder, { by: 'process', uris: primary.uris });
  await leaveWithProcess(hands);
  return primary.uris;
}

/** The storage is at its own places: the record says so, and no fence is left beside them. */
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

/** What keeps the replica in its host's hands, in words; null: nothing does. */
export function whyInUse({ migration, mirror, former }: BindingRecord): string | null {
  if (migration !== null) return `migration ${migration.id} owns it, in phase ${migration.phase}`;
  if (mirror !== null) return `it has a mirror at ${mirror.ref.uris.log}`;
  if (former !== null) return `a mirror that was detached is still at ${former.ref.uris.log}`;
  return null;
}

/** Why the host keeps a replica that its process asks for, in words; null: it may have it. */
export function whyKept(
  families: FamilyRegistry,
  record: BindingRecord,
  schemes: readonly string[],
): string | null {
  const inUse = whyInUse(record);
  if (inUse !== null) return inUse;
  const family = families.familyOf(record.primary.uris);
  if (family.schemes.some((scheme) => schemes.includes(scheme))) return null;
  return `it is on ${family.name}, which its process cannot open`;
}
