/**
 * Deletes a replica with all its data. This is also how an operator wipes a node on purpose
 * (CUT-14). The journal, which stays, first records who deletes it, and what is not deleted
 * (CUT-13). The record is removed last. After a crash, the storage host refuses the replica, and
 * deleting it again completes the deletion. The epoch stays too, because no session of the deleted
 * replica may write to a later replica of the same name (CUT-3).
 */
import { join } from 'node:path';

import { z } from 'zod';

import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { BindingRecord, InstanceRef } from '../../schemas/binding-record.ts';
import { instanceUrisSchema } from '../../schemas/migration.ts';
import { removeFence } from '../../storage/binding/fences/fence-file.ts';
import { urisBehindFences } from '../../storage/binding/fences/find-fenced-instance.ts';
import { removeGuards } from '../../storage/binding/fences/guarded-directory.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { discardDirectory } from '../../storage/binding/locations/former-mirror.ts';
import { removeMarkers } from '../../storage/binding/locations/location-marker.ts';
import { hasFiles, missingStorage } from '../../storage/binding/locations/missing-storage.ts';
import { firstRecord } from '../../storage/binding/record/first-record.ts';
import { generationStampName } from '../../storage/binding/record/generation-stamp.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { removeDurably } from '../../storage/files/durable-files.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { isHalfDeleted, whyInUse } from '../handover/handover.ts';
import { clearDeletionRequest, isDeletionRequested } from './deletion-request.ts';
import { knownLocation } from './registered-location.ts';
import { lastRegistration, removeRegistration } from './registration.ts';
import { lockReplica } from './replica-record.ts';

export interface Deletion {
  /** For the journal: who requested it, and why. */
  readonly by: string;
  readonly reason: string;
  /** An operator may also make the storage host forget a replica that was released, or is lost. */
  readonly isOperator?: boolean;
  /** Its service has requested it, so a migration is no obstacle (CUT-24). */
  readonly wasRequested?: boolean;
}

interface Host {
  readonly families: FamilyRegistry;
  readonly stateDir: string;
  /** Where its node will start empty: a migration may have left fences there. */
  readonly named?: InstanceUris | null;
}

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

const creationSchema = z.object({
  event: z.literal('create'),
  primary: z.object({ uris: instanceUrisSchema }),
});

/**
 * Deletes the replica's copies and its record, durably. The replica must not be served.
 * @returns a description of what was not deleted, and why
 * @throws `replica.in-use`, before any change; `instance.locked`
 */
export function deleteReplica(
  store: RecordStore,
  host: Host,
  deletion: Deletion,
): Promise<string[]> {
  const where = { files: store.files, families: host.families };
  return removing(store, host, async (record) => {
    if (deletion.wasRequested !== true) requireUnused(record);
    const copies = instancesOf(record);
    const missing = await Promise.all(copies.map(({ uris }) => missingStorage(where, uris)));
    const kept = missing.flatMap((why) => (why === null ? [] : absenceText(why)));
    await journal(store, record, { ...deletion, kept });
    await removeRegistration({ ...host, ...where }, store.replica);
    for (const [n, copy] of copies.entries()) {
      await host.families.familyOf(copy.uris).withdraw?.(copy.uris, where);
      await deleteData(where, copy, missing[n] === null);
      await removeFences(store, host.families, copy.uris);
    }
    const { migration } = record;
    if (migration !== null) await removeMarkers({ ...host, ...where, migration });
    for (const first of await createdLocations(store))
      await removeFences(store, host.families, first);
    return kept;
  });
}

/**
 * Removes the replica as {@link deleteReplica} does, but deletes no data. The data belongs to
 * another program now, or it is all that remains of the replica. A migration that owns the replica
 * ends as abandoned.
 */
export function forgetReplica(
  store: RecordStore,
  host: Host,
  deletion: Deletion,
): Promise<string[]> {
  const where = { files: store.files, families: host.families };
  return removing(store, host, async (record) => {
    const kept: string[] = [];
    for (const ref of instancesOf(record)) {
      const uris = urisNow(host.families, ref);
      const missing = await missingStorage(where, uris);
      const but =
        ref.parkedTag === null ? ', and a node that is configured with it would start on it' : '';
      const stays = `${instanceText(uris)} was kept${but}`;
      kept.push(missing === null ? stays : absenceText(missing));
    }
    await journal(store, record, { ...deletion, kept });
    await removeRegistration({ ...host, ...where }, store.replica);
    return kept;
  });
}

/** Describes a copy that was not found. Its disk may only be unmounted. */
function absenceText(why: string): string {
  return `${why}, so nothing was deleted there. If that copy comes back, move it away before a node can start on it`;
}

/** Runs `remove` under the replica's lock. Then removes the stamps and the record. */
async function removing(
  store: RecordStore,
  { families, stateDir, named }: Host,
  remove: (record: BindingRecord) => Promise<string[]>,
): Promise<string[]> {
  const { files, replica } = store;
  const lock = await lockReplica(store);
  try {
    const uris = await knownLocation(store);
    if (uris === null) {
      await removeRegistration({ files, stateDir }, replica);
      await clearDeletionRequest(store);
      await removeTombstone(store);
      return [];
    }
    // A replica that only its process ever had has no record.
    const record = (await store.read()) ?? firstRecord(replica, uris);
    requireFamilies(families, record);
    const kept = await remove(record);
    for (const ref of instancesOf(record)) {
      for (const at of [ref.uris, urisNow(families, ref)]) {
        await removeStamps({ files, families }, at);
      }
    }
    if (named) await removeFences(store, families, named);
    await store.remove();
    // While the record exists, only the request shows that the member is deleted (CUT-24).
    await clearDeletionRequest(store);
    await removeTombstone(store);
    return kept;
  } finally {
    await lock.release();
  }
}

/** Whether the state directory has anything that only a deletion removes. */
export async function hasRemains(store: RecordStore): Promise<boolean> {
  return (
    (await knownLocation(store)) !== null ||
    (await isHalfDeleted(store)) ||
    (await isDeletionRequested(store))
  );
}

/**
 * Removes a replica that the storage host no longer knows. It was released and keeps its data,
 * unless a crash has interrupted its deletion.
 */
export async function removeRemains(
  store: RecordStore,
  host: Host,
  deletion: Deletion,
): Promise<string[]> {
  const last = (await readJournal(store.files, store.directory.journal).catch(() => [])).at(-1);
  const isReleased =
    (await lastRegistration({ ...host, files: store.files }, store.replica)) !== null;
  // Without a record, the line may be that of an earlier replica of this name.
  const wasDeleting = last?.['event'] === 'delete' && !isReleased && (await store.read()) !== null;
  const wasRequested = await isDeletionRequested(store);
  return (wasDeleting ? deleteReplica : forgetReplica)(store, host, { ...deletion, wasRequested });
}

async function removeTombstone(store: RecordStore): Promise<void> {
  if (await isHalfDeleted(store)) await removeDurably(store.files, store.directory.tombstone);
}

/**
 * Returns the locations at which the replica's process has created it. A migration's fence there
 * would refuse the next creation.
 */
async function createdLocations({ files, directory }: RecordStore): Promise<InstanceUris[]> {
  // A damaged journal must not prevent a wipe. The refused creation then names the fence.
  const lines = await readJournal(files, directory.journal).catch(() => []);
  return lines.flatMap((line) => creationSchema.safeParse(line).data?.primary.uris ?? []);
}

function instancesOf({ primary, mirror, former }: BindingRecord): InstanceRef[] {
  return [primary, ...(mirror ? [mirror.ref] : []), ...(former ? [former.ref] : [])];
}

/**
 * Records in the journal that the replica is deleted or forgotten.
 * @throws `replica.in-use` when a migration has taken the replica since `read` was read
 */
async function journal(
  store: RecordStore,
  read: BindingRecord,
  { by, reason, kept, wasRequested }: Deletion & { readonly kept: readonly string[] },
): Promise<void> {
  await store.locked(async ({ record, write }) => {
    const next = record ?? read;
    if (next.migration?.id !== read.migration?.id) requireUnused(next);
    const { migration } = next;
    const ended = migration && {
      endedMigration: migration.id,
      inputDigest: migration.inputDigest,
      result: 'abandoned',
    };
    const event = kept.length === 0 ? 'delete' : 'forget';
    const details = { reason, kept, ...ended, ...(wasRequested && { wasRequested }) };
    await write({ next, audit: { event, by, details } });
  });
}

async function deleteData(where: Where, { uris }: InstanceRef, isThere: boolean): Promise<void> {
  const { files, families } = where;
  const behind = (await urisBehindFences(where, uris)) ?? uris;
  for (const path of ownPaths(families, behind)) {
    // An empty directory may be the mount point of the missing disk.
    const mayBeMountPoint = (await files.stat(path)) !== null && !(await hasFiles(files, path));
    if (isThere || !mayBeMountPoint) await discardDirectory(files, path);
  }
}

async function removeFences(
  { files, replica }: RecordStore,
  families: FamilyRegistry,
  uris: InstanceUris,
): Promise<void> {
  for (const path of ownPaths(families, uris)) {
    if ((await readFence(files, path))?.replica === replicaText(replica))
      await removeFence(files, path);
    await removeGuards(files, path, replicaText(replica));
  }
}

/**
 * Removes the instance's stamps. They would be newer than the first record of the next replica of
 * this name (CUT-2).
 */
async function removeStamps({ files, families }: Where, uris: InstanceUris): Promise<void> {
  const [path] = ownPaths(families, uris);
  if (path === undefined) return;
  const isDirectory = (await files.stat(path))?.kind === 'directory';
  const inside = isDirectory ? [join(path, generationStampName)] : [];
  for (const stamp of [...inside, `${path}.${generationStampName}`]) {
    if ((await files.stat(stamp)) !== null) await removeDurably(files, stamp);
  }
}

/**
 * Checks that the record shows nothing that keeps the replica with its storage host.
 * @throws `replica.in-use`
 */
export function requireUnused(record: BindingRecord): void {
  const actual = whyInUse(record);
  if (actual === null) return;
  throw fail('replica.in-use', { replica: replicaText(record.replica), actual });
}
