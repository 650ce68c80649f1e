/**
 * Finalizes (CUT-8). The record says `finalize` since this step began, so no rollback is possible
 * and only the target is valid. Then the source is moved aside, or deleted on request. The fences
 * at its paths stay, so that nothing starts empty there.
 */
import { replicaText } from '../../core/ids.ts';
import { hasOverride } from '../../core/migration/overrides.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import type { LeftAside } from '../../schemas/binding-record.ts';
import { lookAt, writeFence } from '../../storage/binding/fences/fence-file.ts';
import { movedUris, ownPaths, parkedUris } from '../../storage/binding/fences/parking.ts';
import {
  fencePath,
  moveToTrash,
  parkedName,
  removeTrash,
  trashName,
} from '../../storage/binding/fences/path-fence.ts';
import { copiesOf, type Copy } from '../../storage/binding/migration/copies.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import { readFence, type Fence } from '../../storage/files/fence-text.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { isOutOfSpace } from '../../storage/files/system-errors.ts';
import { revertedSetting } from '../server/site-steps.ts';
import { inspect, requireOrAsk } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { locationDoubt } from './checks/copy-findings.ts';
import { whySourceIsKept } from './checks/uncopied-files.ts';
import { discardStaging } from './discard.ts';
import { foundTag, unrecordedFinds } from './rollback-fence.ts';

export const finalize: StepBody = async (step) => {
  const { input, id } = step.guard.migration;
  const { original } = copiesOf(step.guard.migration);
  const { uris, tag } = original;
  const missing = await locationDoubt(inspect(step), 'source');
  if (missing !== null) {
    await requireOrAsk(inspect(step), 'source');
    const why = `${missing}, so nothing was moved or deleted there`;
    const left = { kind: 'instance', uris, tag, why } as const;
    return discardStaging(step, { source: 'not found', reason: why }, [left]);
  }
  const { families } = step.context;
  const finds = await fenceAgain(step);
  const kept = await whySourceIsKept(step, [
    parkedUris(families, uris, tag),
    movedUris(families, uris, (path) => retiredName(path, id)),
  ]);
  const deleteSource = input.policy.deleteSource && kept === null && !(await isPartlyRetired(step));
  const retired: string[] = [];
  for (const path of ownPaths(families, uris)) {
    const aside = await retire(step, original, { path, deleteSource });
    if (aside !== null) retired.push(aside);
  }
  if (retired.length === 0) return discardStaging(step, { source: 'not found' }, finds);
  const info = { source: deleteSource ? 'deleted' : retired.join(', ') };
  return discardStaging(step, kept === null ? info : { ...info, reason: kept }, finds);
};

/**
 * Parks whatever a restore has put at the source's paths, so that no node starts there (CUT-7).
 * @returns those directories, which are never deleted
 */
async function fenceAgain(step: Step): Promise<LeftAside[]> {
  const { files, families } = step.context;
  const { migration, record } = step.guard;
  if (isInPlace(migration)) return [];
  const owner = { replica: replicaText(record.replica), migration: migration.id };
  for (const path of ownPaths(families, copiesOf(migration).original.uris)) {
    if ((await lookAt(files, path)).kind !== 'directory') continue;
    const parked = parkedName(path, foundTag(step));
    await step.guard.effect(() => fencePath(files, { path, parked }, owner));
  }
  return unrecordedFinds(step, 'source');
}

export function thenNameSurvivor(body: StepBody): StepBody {
  return async (step) => {
    const setting = await revertedSetting(step.context, step.guard.migration, step.request);
    const ending = await body(step);
    const { targetDoubt: doubt = null } = step;
    const { deleteSource } = step.guard.migration.input.policy;
    const consequence = deleteSource ? 'no more of the source was deleted' : 'keep the source';
    const facts: StepFacts['finalize'] =
      doubt === null
        ? { survivor: 'good', ...(setting && { warning: setting.measured }) }
        : {
            survivor: 'doubtful',
            warning: `the target is in doubt, so ${consequence}: ${doubt.slice(0, 500)}`,
          };
    const allowed = hasOverride(step.request, 'unhealthy-node') && { allowed: 'unhealthy-node' };
    return { ...ending, info: { ...ending.info, ...facts, ...allowed } };
  };
}

/** This or an earlier attempt has kept a part of the source, so the rest stays with it. */
export async function isPartlyRetired({ context, guard: { migration } }: Step): Promise<boolean> {
  for (const path of ownPaths(context.families, copiesOf(migration).original.uris)) {
    if ((await context.files.stat(retiredName(path, migration.id))) !== null) return true;
  }
  return false;
}

function retiredName(path: string, migrationId: string): string {
  return `${path}.quorumshift-retired-${migrationId}`;
}

/** @returns where this or an earlier attempt has moved the directory; null if there was none */
async function retire(
  step: Step,
  { tag }: Copy<'original'>,
  { path, deleteSource }: { readonly path: string; readonly deleteSource: boolean },
): Promise<string | null> {
  const { files } = step.context;
  const { id } = step.guard.migration;
  const parked = parkedName(path, tag);
  const aside = deleteSource ? trashName(parked, id) : retiredName(path, id);
  const wasThere = await step.guard.effect(async () => {
    await moveToTrash(files, { parked, trash: aside });
    // An earlier attempt may have been about to delete it.
    if (!deleteSource) await moveToTrash(files, { parked: trashName(parked, id), trash: aside });
    const isMoved = (await lookAt(files, aside)).kind === 'directory';
    if (!isMoved) await tellWhere(files, path, { holds: 'nothing', parked });
    else if (deleteSource) await tellDeleted(files, path, { parked, trash: aside });
    else await tellWhere(files, path, { holds: 'directory', parked: aside });
    return isMoved || (await readFence(files, path))?.holds === 'deleted';
  });
  if (!deleteSource) return (await files.stat(aside)) === null ? null : aside;
  const isDeleted = isInPlace(step.guard.migration)
    ? await noteDeletion(step, { path, wasThere })
    : wasThere;
  await removeTrash(files, aside);
  return isDeleted ? aside : null;
}

/**
 * In place, no fence remains to tell a later attempt that the source was deleted and not lost. The
 * journal does so instead, before the deletion begins.
 * @returns whether this or an earlier attempt has found the directory
 */
async function noteDeletion(
  { guard, store }: Step,
  { path, wasThere }: { readonly path: string; readonly wasThere: boolean },
): Promise<boolean> {
  const { id, claim } = guard.migration;
  const event = 'delete-source';
  if (wasThere) {
    await guard.note({}, { event, by: claim, details: { path } });
    return true;
  }
  const lines = await readJournal(store.files, store.directory.journal);
  return lines.some((line) => line['event'] === event && line['migration'] === id);
}

/**
 * Updates the fence at `path` to say what happened to the data. A fence without data is unchanged.
 */
async function tellWhere(
  files: FileLayer,
  path: string,
  now: Pick<Fence, 'holds' | 'parked'>,
): Promise<void> {
  const fence = await readFence(files, path);
  const isSaved = fence?.holds === 'deleted' && now.holds === 'directory';
  if (fence?.holds === 'directory' || isSaved) await writeFence(files, path, { ...fence, ...now });
}

/** On a full disk, only the deletion itself makes room for the new fence (SPACE-6). */
async function tellDeleted(
  files: FileLayer,
  path: string,
  { parked, trash }: { readonly parked: string; readonly trash: string },
): Promise<void> {
  try {
    await tellWhere(files, path, { holds: 'deleted', parked });
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    await removeTrash(files, trash);
    await tellWhere(files, path, { holds: 'deleted', parked });
  }
}
