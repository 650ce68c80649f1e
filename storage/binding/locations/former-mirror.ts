/**
 * Moves aside, deletes or keeps a detached mirror (CUT-8). The record names it first (`former`),
 * and what has to be done with it. So if a crash interrupts this, the next opening of the replica
 * completes it. Each function first checks what is done, and does only the rest. Nothing is written
 * at a location that is not recognised (former-location.ts).
 */
import { dirname } from 'node:path';

import { replicaText } from '../../../core/ids.ts';
import type { FormerMirror, InstanceRef } from '../../../schemas/binding-record.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readAnyFence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { isOutOfSpace } from '../../files/system-errors.ts';
import { writeFence } from '../fences/fence-file.ts';
import { guardPath, rewriteFence } from '../fences/guarded-directory.ts';
import { ownPaths, parkedUris, urisNow } from '../fences/parking.ts';
import {
  fencePath,
  moveToTrash,
  parkedName,
  removeTrash,
  restoreFence,
  trashName,
} from '../fences/path-fence.ts';
import { readJournal } from '../record/journal.ts';
import type { AuditNote, RecordStore } from '../record/record-store.ts';
import { readLedger } from '../record/side-file-ledger.ts';
import { findFormer, requireRecognised, retiredTag } from './former-location.ts';
import { otherFilesOf } from './other-files.ts';

interface Places {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** The journal's events for a former mirror that the record has stopped naming. */
const endings = { retire: 'mirror-retired', delete: 'mirror-deleted', missing: 'mirror-missing' };

/**
 * Moves aside or deletes the detached mirror that the record names, then clears its name. A mirror
 * that has to be kept stays. Nothing may have it open.
 * @param wasWhole it is known to have been in dual write, though its directories may be lost
 * @param lost the operator confirms that it is lost, so unrecognised locations are skipped
 * @returns the new location of each directory; empty if it was deleted or there was none
 * @throws `mirror.location-missing`
 */
export async function settleFormer(
  store: RecordStore,
  families: FamilyRegistry,
  by: string,
  wasWhole = false,
  lost = false,
): Promise<string[]> {
  const former = (await store.read())?.former ?? null;
  if (former === null || former.next === 'keep') return [];
  const places = { files: store.files, families };
  if (!lost) await requireRecognised(store, families, former);
  const { paths, missing } = await findFormer(store, families, former);
  if (former.next === 'delete') {
    await store.locked(() => withdraw(places, former.ref, wasWhole || former.wasPrimary));
  }
  const lies: string[] = [];
  // One after the other, so that on a full disk each deletion makes room for the next fence.
  for (const path of paths) {
    if (former.wasPrimary) lies.push(...(await retirePath(store, families, { former, path })));
    else await discardDirectory(store.files, path);
  }
  const fate = lies.length > 0 ? 'retire' : former.next;
  const event = endings[missing.length > 0 ? 'missing' : fate];
  const details = { former: former.ref, lies, ...(missing.length > 0 && { missing, lost }) };
  await replaceFormer(store, { former, next: null, audit: { event, by, details } });
  return lies;
}

/**
 * Fences one path of a previous primary, and deletes its directory if the record says so. A
 * directory that has got a stray file since the last check is kept (CUT-23).
 * @returns the parked name, if a directory stays there
 */
async function retirePath(
  store: RecordStore,
  families: FamilyRegistry,
  { former, path }: { readonly former: FormerMirror; readonly path: string },
): Promise<string[]> {
  const { files } = store;
  const parked = await putBehindFence(store, former, path);
  const aside = parkedUris(families, former.ref.uris, retiredTag(former));
  const { sideFiles, strays } = await otherFilesOf({ files, families }, aside);
  const { guardNames } = families.familyOf(aside);
  const [directory] = parked;
  if (guardNames !== undefined && directory !== undefined) {
    const names = await files.list(directory);
    const isEmptied = sideFiles.size === 0 && !guardNames.some((name) => names.includes(name));
    if (await needsGuards(store, former, isEmptied)) {
      await store.locked(() => guardPath(files, path, { guardNames, sideFiles }));
    }
  }
  if (former.next !== 'delete' || strays.length > 0) return parked;
  await deleteParked(store, former, path);
  return [];
}

/**
 * Whether the former mirror is the source, where the program may keep files of its own. A rollback
 * moves the source aside only to create it again at the same path. A source that has lost those
 * files keeps its fence, because a program that finds no `node-id` may create a new one.
 */
async function needsGuards(
  store: RecordStore,
  { ref }: FormerMirror,
  isEmptied: boolean,
): Promise<boolean> {
  const record = await store.read();
  if (record === null || record.migration?.rollback) return false;
  const ledger = await readLedger(store, [record.primary.uris.log, ref.uris.log]);
  if (ledger === null) return true;
  const hadFiles = ledger.entries.some(({ copies }) => copies.length > 0);
  return ledger.source === ref.uris.log && !(isEmptied && hadFiles);
}

/** Cancels a deletion that has not been completed, if there is one. */
export async function keepFormer(
  store: RecordStore,
  { by, why }: { readonly by: string; readonly why: string },
): Promise<void> {
  const former = (await store.read())?.former;
  if (former?.next !== 'delete') return;
  const next = { ...former, next: former.wasPrimary ? 'retire' : 'keep', why } as const;
  await replaceFormer(store, {
    former,
    next,
    audit: { event: 'mirror-kept', by, details: { reason: why } },
  });
}

/**
 * Puts a previous primary that has to be kept behind fences. The record still names it.
 * @returns the new location of each directory
 * @throws `mirror.location-missing`
 */
export async function parkFormer(
  store: RecordStore,
  families: FamilyRegistry,
  { by, lost }: { readonly by: string; readonly lost: boolean },
): Promise<string[]> {
  const former = (await store.read())?.former ?? null;
  if (former?.next !== 'keep') return [];
  if (!lost) await requireRecognised(store, families, former);
  const { paths, missing } = await findFormer(store, families, former);
  const lies: string[] = [];
  for (const path of paths) lies.push(...(await putBehindFence(store, former, path)));
  const next = { ...former, ref: { ...former.ref, parkedTag: retiredTag(former) } };
  const audit = { event: 'mirror-parked', by, details: { former: former.ref, lies, missing } };
  await replaceFormer(store, { former, next, audit });
  return lies;
}

/**
 * The paths at which nothing was found when this migration last moved aside or deleted a mirror.
 */
export async function lastMissing(
  { files, directory }: RecordStore,
  migrationId: string,
): Promise<string[]> {
  const events: readonly unknown[] = Object.values(endings);
  const lines = await readJournal(files, directory.journal);
  const last = lines.findLast(
    ({ event, migration }) => events.includes(event) && migration === migrationId,
  );
  const missing = last?.['missing'];
  return Array.isArray(missing) ? missing.map(String) : [];
}

async function replaceFormer(
  store: RecordStore,
  change: { former: FormerMirror; next: FormerMirror | null; audit: AuditNote },
): Promise<void> {
  await store.locked(async ({ record, write }) => {
    if (record === null || JSON.stringify(record.former) !== JSON.stringify(change.former)) return;
    await write({ next: { ...record, former: change.next }, audit: change.audit });
  });
}

/**
 * Removes what the instance wrote at locations that it shares with other replicas. It skips an
 * incomplete copy that has written nothing there. No fence covers a shared location, so another
 * replica may have voted there during the copy.
 */
async function withdraw(places: Places, ref: InstanceRef, wasWhole: boolean): Promise<void> {
  const family = places.families.familyOf(ref.uris);
  const own = urisNow(places.families, ref);
  if (!wasWhole && (await family.hasWrittenShared?.(own, places)) === false) return;
  await family.withdraw?.(ref.uris, places);
}

/**
 * Puts a fence at the path. The directory ends up beside it under a parked name.
 * @returns the parked name, if a directory is there
 */
async function putBehindFence(
  store: RecordStore,
  former: FormerMirror,
  path: string,
): Promise<string[]> {
  const { files } = store;
  const owner = { replica: replicaText(store.replica), migration: former.tag };
  const parked = parkedName(path, retiredTag(former));
  const isParked = await store.locked(async () => {
    const { parkedTag } = former.ref;
    const before = parkedTag === null ? null : parkedName(path, parkedTag);
    for (const name of before === null ? [parked] : [parked, before])
      await restoreFence(files, { path, parked: name }, owner);
    const fence = await readAnyFence(files, path);
    if (fence?.parked === parked) await files.syncDirectory(dirname(path));
    else if (fence !== null && fence.parked === before) {
      // Behind a fence already, under another name.
      await moveToTrash(files, { parked: before, trash: parked });
      const holds = (await files.stat(parked)) === null ? 'nothing' : fence.holds;
      await writeFence(files, path, { ...owner, parked, holds });
    } else await fencePath(files, { path, parked }, owner);
    return (await files.stat(parked)) !== null;
  });
  return isParked ? [parked] : [];
}

/** Deletes the directory that {@link putBehindFence} has parked. */
async function deleteParked(store: RecordStore, former: FormerMirror, path: string): Promise<void> {
  const { files } = store;
  const owner = { replica: replicaText(store.replica), migration: former.tag };
  const parked = parkedName(path, retiredTag(former));
  const trash = trashName(parked, former.tag);
  const tellDeleted = (): Promise<void> =>
    rewriteFence(files, path, { ...owner, parked, holds: 'deleted' });
  await store.locked(async () => {
    await moveToTrash(files, { parked, trash });
    if ((await files.stat(trash)) === null) return;
    await tellDeleted().catch(async (error: unknown) => {
      // On a full disk, only the deletion itself makes room for the new fence.
      if (!isOutOfSpace(error)) throw error;
      await removeTrash(files, trash);
      await tellDeleted();
    });
  });
  await removeTrash(files, trash);
}

/** Deletes an instance that was never primary, also an incomplete one, and frees its paths. */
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
