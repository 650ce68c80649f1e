/**
 * Fences both copies before a rollback reads them (CUT-6, CUT-7). The disks may have changed under
 * the migration: a fence may have been deleted, hidden by a mount, or replaced by directories from
 * a backup. Nothing is deleted here, and a directory at a path is parked for
 * `rollback-digest` to read (CUT-26).
 */
import { dirname } from 'node:path';

import { replicaText } from '../../core/ids.ts';
import { sides, type Side } from '../../core/migration/losses.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import type { LeftAside } from '../../schemas/binding-record.ts';
import { lookAt, writeFence } from '../../storage/binding/fences/fence-file.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import {
  fencePath,
  parkedName,
  type FencedPath,
  type FenceOwner,
} from '../../storage/binding/fences/path-fence.ts';
import { makeFor } from '../../storage/binding/locations/instance-access.ts';
import { unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import { copiesOf, copyOn, type Migration } from '../../storage/binding/migration/copies.ts';
import {
  hasAccepted,
  hasDecidedOn,
  resultsOf,
} from '../../storage/binding/migration/migration-history.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { withMoved } from '../step-runner/copy-changes.ts';
import { inspect, markSide, replicaAccess } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { locationDoubt } from './checks/copy-findings.ts';
import { foundTags } from './checks/other-copies.ts';
import { noteUnfenced } from './checks/source-writes.ts';
import { copyAt, isInPlace, primaryCopy } from '../../storage/binding/migration/path-occupant.ts';

export const rollbackFence: StepBody = async (step) => {
  const aside: LeftAside[] = [];
  let isFenced = true;
  for (const side of sides.toReversed()) {
    if (!(await mayWriteAt(step, side))) continue;
    // A dead disk must not keep the node from returning to its source.
    const isGivenUp = side === 'target' && hasAccepted(step.guard.migration, 'target-lost');
    const fenceIt = () => fenceSide(step, side);
    const found = await (isGivenUp ? unlessFailing(fenceIt) : fenceIt());
    isFenced &&= found !== null;
    aside.push(...(found ?? []).filter(({ tag }) => !aside.some((it) => it.tag === tag)));
  }
  const { tag } = copiesOf(step.guard.migration).new;
  return {
    outcome: 'done',
    info: { parkedUnder: isFenced ? tag : null } satisfies StepFacts['rollback-fence'],
    change: (record, migration) => {
      const parked = withMoved(withMoved(migration, 'from', 'parked'), 'to', 'parked');
      return {
        ...record,
        primary: copiesOf(parked)[primaryCopy(record, migration).name].ref,
        migration: { ...parked, leftAside: [...migration.leftAside, ...aside] },
      };
    },
  };
};

/** Whether {@link rollbackFence} has nothing left to do. */
export async function areBothFenced(step: Step): Promise<boolean> {
  const { files, families } = step.context;
  const { migration } = step.guard;
  for (const side of sides) {
    if ((side === 'target' && hasFailedOnTarget(migration)) || !(await mayWriteAt(step, side)))
      continue;
    const { uris, tag } = copyOn(migration, side);
    for (const path of ownPaths(families, uris)) {
      const fence = await unlessFailing(() => readFence(files, path));
      const isShared = isInPlace(migration) && fence?.migration === migration.id;
      if (!isShared && fence?.parked !== parkedName(path, tag)) return false;
    }
  }
  return true;
}

/** Whether {@link rollbackFence} could not write to the disk of a target that is given up. */
export function hasFailedOnTarget(migration: Migration): boolean {
  return resultsOf(migration, 'rollback-fence').at(-1)?.info.parkedUnder === null;
}

/** An unrecognised location may be written to only if the operator confirms (CUT-13). */
async function mayWriteAt(step: Step, side: Side): Promise<boolean> {
  const { migration } = step.guard;
  const isThere = (await locationDoubt(inspect(step), side)) === null;
  return (
    isThere || (isInPlace(migration) ? sides : [side]).some((it) => hasDecidedOn(migration, it))
  );
}

/**
 * Durable when resolved, and repeatable.
 * @returns the directories that were at the paths of a copy that is parked
 * @throws `fence.unexpected` for a file that is not this replica's fence
 */
export async function fenceSide(step: Step, side: Side): Promise<LeftAside[]> {
  const { files, families } = step.context;
  const { record, migration } = step.guard;
  const { uris, tag, ref } = copyOn(migration, side);
  const owner = { replica: replicaText(record.replica), migration: migration.id };
  const access = await replicaAccess(inspect(step));
  // The node runs on what is at an admitted target's paths, so that is moved out of the way only
  // once the operator has given it up.
  const isAdmitted = side === 'target' && ref.parkedTag === null;
  const isNeeded = isAdmitted && !hasAccepted(migration, 'target-lost');
  if ((await locationDoubt(inspect(step), side)) !== null) await markSide(step, side);
  const isParked = side === 'source' && ref.parkedTag !== null;
  if (isParked && (await isOwnUnfenced(step, side))) await noteUnfenced(step, side);
  for (const path of ownPaths(families, uris)) {
    const place = { path, parked: parkedName(path, tag) };
    await step.guard.effect(async () => {
      await makeFor(files, dirname(path), access);
      if (isInPlace(migration) && !(await isToFence(step, side, path))) return;
      await standFence(files, {
        place,
        owner,
        aside: isNeeded ? place.parked : parkedName(path, foundTag(step)),
      });
    });
  }
  return unrecordedFinds(step, side);
}

/** The tag under which a step parks directories that it has found at a path. */
export function foundTag({ guard: { record, migration } }: Step): string {
  return `${migration.id}-found-${record.token.lease}_${record.token.step}`;
}

/** Includes the directories that an attempt has parked which did not reach the record. */
export async function unrecordedFinds(step: Step, side: Side): Promise<LeftAside[]> {
  const { migration } = step.guard;
  const { uris } = copyOn(migration, side);
  const why = `directories that were found at the paths of the parked ${side}`;
  return (await foundTags(inspect(step), side))
    .filter((tag) => !migration.leftAside.some((aside) => aside.tag === tag))
    .map((tag) => ({ kind: 'instance', uris, tag, why }));
}

/** Whether a directory is at one of the paths, and is the side's own because none is parked. */
async function isOwnUnfenced({ context, guard }: Step, side: Side): Promise<boolean> {
  const { uris, tag } = copyOn(guard.migration, side);
  const isDirectory = async (name: string) =>
    (await lookAt(context.files, name)).kind === 'directory';
  for (const path of ownPaths(context.families, uris)) {
    if ((await isDirectory(path)) && !(await isDirectory(parkedName(path, tag)))) return true;
  }
  return false;
}

/**
 * In place, each path is fenced once: for the side whose directory is there, or else for the
 * primary.
 */
async function isToFence(step: Step, side: Side, path: string): Promise<boolean> {
  const { record, migration } = step.guard;
  const primary = primaryCopy(record, migration).name;
  const occupant = await copyAt(inspect(step), path);
  const name = occupant === null || occupant === 'stranger' ? primary : occupant;
  return side === copiesOf(migration)[name].side;
}

async function standFence(
  files: FileLayer,
  { place, owner, aside }: { place: FencedPath; owner: FenceOwner; aside: string },
): Promise<void> {
  const { path, parked } = place;
  const at = await lookAt(files, path);
  const isParked = (await lookAt(files, parked)).kind === 'directory';
  const isOwn = at.kind === 'fence' && at.fence.replica === owner.replica;
  if (at.kind === 'directory' && isParked) await fencePath(files, { path, parked: aside }, owner);
  else if (!isOwn && !(at.kind === 'absent' && isParked)) return fencePath(files, place, owner);
  const isRight = isOwn && at.fence.migration === owner.migration && at.fence.parked === parked;
  if (isRight) await files.syncDirectory(dirname(path));
  else
    await writeFence(files, path, { ...owner, parked, holds: isParked ? 'directory' : 'nothing' });
}
