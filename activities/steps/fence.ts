/**
 * Fences the source and reserves the places of the target (CUT-7). One exchange of names at a time,
 * each under the record's lock.
 */
import { dirname } from 'node:path';

import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { MigrationState } from '../../schemas/binding-record.ts';
import {
  describe,
  lookAt,
  removeDraft,
  removeFence,
  writeFence,
} from '../../storage/binding/fences/fence-file.ts';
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
import type { InstanceUris } from '../../storage/contracts.ts';
import { readFence, type Fence } from '../../storage/files/fence-text.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { inspect, replicaAccess } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { rollbackFence } from './rollback-fence.ts';

/** Fences the source and reserves the target's places. */
export const fence: StepBody = async (step) => {
  const { source, sourceTag, target, targetTag } = step.guard.migration;
  await fenceInstance(step, source.uris, sourceTag);
  await reserveInstance(step, target.uris, targetTag);
  return {
    outcome: 'done',
    info: { parkedUnder: sourceTag },
    change: (record, migration) => ({
      ...record,
      primary: { ...record.primary, parkedTag: sourceTag },
      migration: { ...migration, source: { ...migration.source, parkedTag: sourceTag } },
    }),
  };
};

/** Rollback after the swap: fences the target, so that its digest cannot be overtaken. */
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
      const present = await readFence(files, path);
      if (present !== null && isOfEnded(present, owner)) await pointFence(step, place);
      else await reservePath(files, place, owner);
    });
  }
}

/**
 * One migration owns a replica at a time, so that its fence of another one is of one that has
 * ended. What may still lie behind it (a target that a reversal left) stays under its parked name.
 */
function isOfEnded(present: Fence, owner: FenceOwner): boolean {
  return present.replica === owner.replica && present.migration !== owner.migration;
}

/** Makes the fences at an instance's places name its parked places of this tag; repeatable. */
export async function pointFences(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  for (const path of ownPaths(step.context.families, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(() => pointFence(step, place));
  }
}

/**
 * @throws `fence.unexpected` when no fence is there: a fence is pointed, an instance never
 * replaced
 */
async function pointFence(
  step: Step,
  place: FencedPath,
  holds: Fence['holds'] = 'directory',
): Promise<void> {
  const { files } = step.context;
  const { path, parked } = place;
  const found = await lookAt(files, path);
  if (found.kind !== 'fence') throw fail('fence.unexpected', { path, actual: describe(found) });
  await writeFence(files, path, { ...ownerOf(step.guard.migration), parked, holds });
}

/** Makes the fences at an instance's places say what lies under this tag, be it nothing. */
export async function pointBack(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files, families } = step.context;
  for (const path of ownPaths(families, uris)) {
    const parked = parkedName(path, tag);
    await step.guard.effect(async () => {
      const lies = (await lookAt(files, parked)).kind === 'directory';
      await pointFence(step, { path, parked }, lies ? 'directory' : 'nothing');
    });
  }
}

/** Puts a parked instance to its places; the fences are removed from the parked names. */
export async function unfenceInstance(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files } = step.context;
  for (const path of await fencedLast(step, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(() => unfenceOne(files, place));
  }
}

/** If somebody has deleted a fence, the others keep the node out until that path is filled. */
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
 * Rollback: the source comes back to its places. `wasFenced` false: the fencing never ended, and a
 * place where nothing was may have no fence yet.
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
      const untouched = !instance.wasFenced && (await isUntouched(files, place));
      if (!untouched) await unfenceOne(files, place);
      else if ((await files.stat(place.parked)) !== null) await removeFence(files, place.parked);
    });
  }
}

function ownerOf(migration: MigrationState) {
  return { replica: replicaText(migration.input.replica), migration: migration.id };
}
