/**
 * Moves aside, deletes or keeps a detached mirror (CUT-8). The record names it first (`former`),
 * and what has to be done with it. So if a crash interrupts this, the next opening of the replica
 * completes it. Each function first checks what is done, and does only the rest.
 */
import { dirname } from 'node:path';

import { replicaText } from '../../core/ids.ts';
import type { FormerMirror, InstanceRef } from '../../schemas/binding-record.ts';
import type { InstanceUris } from '../contracts.ts';
import type { FamilyRegistry } from '../family-registry.ts';
import { readFence } from '../fence-text.ts';
import type { FileLayer } from '../file-layer.ts';
import { writeFence } from './fence-file.ts';
import { ownPaths, urisNow } from './parking.ts';
import { fencePath, moveToTrash, parkedName, removeTrash, trashName } from './path-fence.ts';
import type { RecordStore } from './record-store.ts';

interface Places {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/**
 * Moves aside or deletes the detached mirror that the record names, then clears its name. One that
 * has to be kept stays. Nothing may have it open.
 * @param wasWhole it is known to have been in dual write, though its directories may be lost
 * @returns where it lies now, by place; empty if it was deleted or there was none
 */
export async function settleFormer(
  store: RecordStore,
  families: FamilyRegistry,
  by: string,
  wasWhole = false,
): Promise<string[]> {
  const former = (await store.read())?.former ?? null;
  if (former === null || former.next === 'keep') return [];
  const places = { files: store.files, families };
  if (former.next === 'delete') {
    await store.locked(() => withdraw(places, former.ref, wasWhole || former.wasPrimary));
  }
  const lies = former.wasPrimary
    ? await putBehindFences(store, families, former)
    : await discardInstance(places, urisNow(families, former.ref)).then(() => []);
  await store.locked(async ({ record, write }) => {
    if (record === null || JSON.stringify(record.former) !== JSON.stringify(former)) return;
    const details = { former: former.ref, lies };
    await write({
      next: { ...record, former: null },
      audit: { event: `mirror-${former.next}d`, by, details },
    });
  });
  return lies;
}

/** No fence covers a shared place: another replica may have voted there during the copy. */
async function withdraw(places: Places, ref: InstanceRef, wasWhole: boolean): Promise<void> {
  const family = places.families.familyOf(ref.uris);
  const own = urisNow(places.families, ref);
  if (!wasWhole && (await family.hasWrittenShared?.(own, places)) === false) return;
  await family.withdraw?.(ref.uris, places);
}

/** At each place stands a fence; the directory is beside it, under a parked name, or deleted. */
async function putBehindFences(
  store: RecordStore,
  families: FamilyRegistry,
  former: FormerMirror,
): Promise<string[]> {
  const { files } = store;
  const owner = { replica: replicaText(store.replica), migration: former.tag };
  const lies: string[] = [];
  for (const path of ownPaths(families, former.ref.uris)) {
    const parked = parkedName(path, `retired-${former.tag}`);
    await store.locked(async () => {
      const fence = await readFence(files, path);
      const { parkedTag } = former.ref;
      const before = parkedTag === null ? null : parkedName(path, parkedTag);
      if (fence !== null && fence.parked === before) {
        // Behind a fence already, under another name.
        await moveToTrash(files, { parked: before, trash: parked });
        await writeFence(files, path, { ...fence, ...owner, parked });
      } else if (fence?.parked !== parked) await fencePath(files, { path, parked }, owner);
      else await files.syncDirectory(dirname(path));
    });
    if (former.next === 'retire') {
      lies.push(parked);
      continue;
    }
    const trash = trashName(parked, former.tag);
    await store.locked(async () => {
      await moveToTrash(files, { parked, trash });
      await writeFence(files, path, { ...owner, parked, holds: 'deleted' });
    });
    await removeTrash(files, trash);
  }
  return lies;
}

/** Deletes an instance that was never primary, also an incomplete one, and frees its places. */
export async function discardInstance(
  { files, families }: Places,
  uris: InstanceUris,
): Promise<void> {
  for (const path of ownPaths(families, uris)) await discardDirectory(files, path);
}

/** Deletes the directory, and what an interrupted deletion has left of it. */
export async function discardDirectory(files: FileLayer, path: string): Promise<void> {
  const trash = trashName(path, 'discarded');
  await removeTrash(files, trash);
  await moveToTrash(files, { parked: path, trash });
  await removeTrash(files, trash);
}
