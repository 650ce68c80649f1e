/**
 * Names the future mirror of a replica in its record. Nothing is copied yet, and a refusal changes
 * nothing.
 */
import { dirname } from 'node:path';

import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord, MirrorState } from '../../schemas/binding-record.ts';
import { writeFence } from '../../storage/binding/fences/fence-file.ts';
import { requireFenceable, requireSeparate } from '../../storage/binding/fences/fence-obstacles.ts';
import { unguardPath } from '../../storage/binding/fences/guarded-directory.ts';
import { isSameInstance, ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { requireCaller } from '../../storage/binding/migration/step-guard.ts';
import { namingAlone, requireUnnamed } from '../../storage/binding/record/named-instances.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { readFence, type Fence } from '../../storage/files/fence-text.ts';
import { conflict, presentOf, type Caller } from './mirror-caller.ts';

export interface NamingOptions {
  readonly families: FamilyRegistry;
  readonly store: RecordStore;
  readonly stateDir: string;
}

/**
 * Names `uris` in the record as the replica's future mirror. Does nothing if it is named already.
 * Removes fences that an ended migration of this replica left at the paths.
 * @throws `record.conflict`, `record.superseded`, `instance.not-empty`, `instance.named-by-record`,
 *   `uri.invalid`, `fence.unexpected`
 */
export async function nameMirror(
  options: NamingOptions,
  uris: InstanceUris,
  caller: Caller,
): Promise<void> {
  const { families, store, stateDir } = options;
  const { files } = store;
  await store.locked(async ({ record, write, confirm }) => {
    const current = presentOf(store, record);
    requireCaller(current, caller.claim);
    if (current.mirror !== null) {
      const { ref } = current.mirror;
      if (await isSameInstance({ families, files }, ref.uris, uris)) return confirm();
      throw conflict(store, 'bootstrap', `${ref.uris.log} is already its mirror`);
    }
    await namingAlone(store.files, stateDir, async () => {
      await requireFree(options, current, uris);
      await takePlaces(options, uris);
      const ref = { uris, parkedTag: null };
      const mirror: MirrorState = { ref, stage: 'bootstrapping', wasPrimary: false, window: null };
      const next = { ...current, mirror, generation: current.generation + 1 };
      const audit = { event: 'mirror-begin', by: caller.by, details: { mirror: uris } };
      await write({ next, audit });
    });
  });
}

/**
 * Checks that no other record names the paths, and that they can be fenced when the mirror is
 * detached.
 */
async function requireFree(
  { families, store, stateDir }: NamingOptions,
  { primary, former }: BindingRecord,
  uris: InstanceUris,
): Promise<void> {
  const { files, replica } = store;
  if (former !== null) {
    const { ref, why } = former;
    throw conflict(store, 'bootstrap', `${ref.uris.log} was detached (${why}), so drop it first`);
  }
  const reason = families.familyOf(uris).targetProblem?.(uris) ?? null;
  if (reason !== null) throw fail('uri.invalid', { uri: uris.meta, reason });
  await requireUnnamed({ families, files, stateDir, uris, except: replica });
  const places = ownPaths(families, uris);
  const sources = ownPaths(families, urisNow(families, primary));
  await requireSeparate(files, [...sources, ...places]);
  // These are the primary's own fences. Behind them, it is stored elsewhere.
  const behind = primary.parkedTag === null ? [] : ownPaths(families, primary.uris);
  await requireSeparate(files, [...behind, ...places]);
  const unfenced = [];
  for (const path of places) {
    if ((await endedFence(store, path)) === null) unfenced.push(path);
  }
  for (const path of [...sources, ...unfenced]) await requireFenceable(files, path);
}

/**
 * Requires that the paths hold only this replica's fences, and removes them. On refusal they stay.
 */
async function takePlaces({ families, store }: NamingOptions, uris: InstanceUris): Promise<void> {
  const { files } = store;
  const removed: (readonly [string, Fence])[] = [];
  for (const path of ownPaths(families, uris)) {
    await unguardPath(files, path, replicaText(store.replica));
    const fence = await endedFence(store, path);
    if (fence === null) continue;
    removed.push([path, fence]);
    await files.removeFile(path);
    await files.syncDirectory(dirname(path));
  }
  const actual = await families.familyOf(uris).occupied(uris, { files });
  if (actual === null) return;
  for (const [path, fence] of removed) await writeFence(files, path, fence);
  throw fail('instance.not-empty', { action: 'bootstrap into', instance: uris.log, actual });
}

/** A fence of an ended migration of this replica, whose record no longer names anything there. */
async function endedFence({ files, replica }: RecordStore, path: string): Promise<Fence | null> {
  const fence = await readFence(files, path);
  return fence?.replica === replicaText(replica) ? fence : null;
}
