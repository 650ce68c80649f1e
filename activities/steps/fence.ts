/**
 * Fences the source and reserves the target's paths (CUT-7). Names are exchanged one pair at a
 * time, each under the record's lock.
 */
import { dirname } from 'node:path';

import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import {
  describe,
  lookAt,
  removeDraft,
  removeFence,
  writeFence,
} from '../../storage/binding/fences/fence-file.ts';
import { unguardPath } from '../../storage/binding/fences/guarded-directory.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import {
  fencePath,
  isUntouched,
  parkedName,
  reservePath,
  unfencePath,
  type FencedPath,
  type FenceOwner,
} from '../../storage/binding/fences/path-fence.ts';
import { makeFor } from '../../storage/binding/locations/instance-access.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { readFence, type Fence } from '../../storage/files/fence-text.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { withMoved } from '../step-runner/copy-changes.ts';
import { inspect, replicaAccess } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { rollbackFence } from './rollback-fence.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';

/** Fences the source and reserves the target's paths. */
export const fence: StepBody = async (step) => {
  const { from, to } = copiesOf(step.guard.migration);
  await fenceInstance(step, from.uris, from.tag);
  if (!isInPlace(step.guard.migration)) await reserveInstance(step, to.uris, to.tag);
  return {
    outcome: 'done',
    info: { parkedUnder: from.tag },
    change: (record, migration) => ({
      ...record,
      primary: { ...record.primary, parkedTag: from.tag },
      migration: withMoved(migration, 'from', 'parked'),
    }),
  };
};

/** For a rollback after the cutover: fences the target, so that its digest cannot become stale. */
export const fenceTarget: StepBody = rollbackFence;

async function fenceInstance(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files } = step.context;
  for (const path of ownPaths(step.context.families, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(() => fencePath(files, place, ownerOf(step.guard.migration)));
  }
}

async function reserveInstance(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files, families } = step.context;
  const access = await replicaAccess(inspect(step));
  await step.guard.effect(async () => families.familyOf(uris).clear?.(uris, { files }));
  for (const path of ownPaths(families, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(async () => {
      const owner = ownerOf(step.guard.migration);
      await makeFor(files, dirname(path), access);
      await unguardPath(files, path, owner.replica);
      const present = await readFence(files, path);
      if (present !== null && isOfEnded(present, owner)) await pointFence(step, place);
      else await reservePath(files, place, owner);
    });
  }
}

/**
 * Whether the fence is of an ended migration. Only one migration owns a replica at a time, so a
 * fence of another migration of this replica belongs to one that has ended. Anything still behind
 * that fence (a target left by a copy back) stays under its parked name.
 */
function isOfEnded(present: Fence, owner: FenceOwner): boolean {
  return present.replica === owner.replica && present.migration !== owner.migration;
}

/**
 * Points the fences at an instance's paths to its parked directories of this tag. Idempotent. In
 * place they only have to be there, and continue to name the copy that they have replaced.
 */
export async function pointFences(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  for (const path of ownPaths(step.context.families, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(() =>
      isInPlace(step.guard.migration) ? requireFence(step, path) : pointFence(step, place),
    );
  }
}

/** Checks that a fence is at the path. @throws `fence.unexpected` */
async function requireFence({ context }: Step, path: string): Promise<void> {
  const found = await lookAt(context.files, path);
  if (found.kind !== 'fence') throw fail('fence.unexpected', { path, actual: describe(found) });
}

/**
 * Rewrites the fence at a path so that it points to the parked name.
 * @throws `fence.unexpected` if no fence is there, because an instance must never be replaced
 */
async function pointFence(
  step: Step,
  place: FencedPath,
  holds: Fence['holds'] = 'directory',
): Promise<void> {
  const { files } = step.context;
  const { path, parked } = place;
  await requireFence(step, path);
  await writeFence(files, path, { ...ownerOf(step.guard.migration), parked, holds });
}

/**
 * Updates the fences at an instance's paths to describe what is parked under this tag, if anything.
 * A fence that was deleted is written again, so the caller must have recognised the disk.
 */
export async function pointBack(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files, families } = step.context;
  for (const path of ownPaths(families, uris)) {
    const parked = parkedName(path, tag);
    await step.guard.effect(async () => {
      const lies = (await lookAt(files, parked)).kind === 'directory';
      const holds = lies ? 'directory' : 'nothing';
      if ((await lookAt(files, path)).kind !== 'absent') await requireFence(step, path);
      await writeFence(files, path, { ...ownerOf(step.guard.migration), parked, holds });
    });
  }
}

/** Moves a parked instance to its paths, and removes the fences from the parked names. */
export async function unfenceInstance(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files } = step.context;
  for (const path of await fencedLast(step, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(async () => {
      await takeOverFence(step, place, 'directory');
      await unfenceOne(files, place);
    });
  }
}

/** Makes an existing fence name this copy. In place, the fence may still name the other copy. */
async function takeOverFence(step: Step, place: FencedPath, holds: Fence['holds']): Promise<void> {
  const { migration } = step.guard;
  const present = isInPlace(migration) ? await readFence(step.context.files, place.path) : null;
  if (present?.migration !== migration.id || present.parked === place.parked) return;
  await pointFence(step, place, holds);
}

/**
 * Sorts the paths so that the fenced ones come last. If somebody has deleted a fence, the others
 * keep the node out until that path is filled.
 */
async function fencedLast({ context }: Step, uris: InstanceUris): Promise<string[]> {
  const [open, fenced]: [string[], string[]] = [[], []];
  for (const path of ownPaths(context.families, uris)) {
    ((await readFence(context.files, path)) === null ? open : fenced).push(path);
  }
  return [...open, ...fenced];
}

async function unfenceOne(files: FileLayer, place: FencedPath): Promise<void> {
  await unfencePath(files, place);
  await removeFence(files, place.parked);
}

/**
 * Moves the source back to its paths for a rollback. If `wasFenced` is false, the fencing never
 * finished, and a path that was empty may have no fence yet.
 */
export async function restoreInstance(
  step: Step,
  instance: { readonly uris: InstanceUris; readonly tag: string; readonly wasFenced: boolean },
): Promise<void> {
  const { files } = step.context;
  for (const path of await fencedLast(step, instance.uris)) {
    const place = { path, parked: parkedName(path, instance.tag) };
    await step.guard.effect(async () => {
      await removeDraft(files, place.parked);
      const isParked = (await lookAt(files, place.parked)).kind === 'directory';
      await takeOverFence(step, place, isParked ? 'directory' : 'nothing');
      const untouched = !instance.wasFenced && (await isUntouched(files, place));
      if (!untouched) await unfenceOne(files, place);
      else if ((await files.stat(place.parked)) !== null) await removeFence(files, place.parked);
    });
  }
}

function ownerOf(migration: Migration) {
  return { replica: replicaText(migration.input.replica), migration: migration.id };
}
