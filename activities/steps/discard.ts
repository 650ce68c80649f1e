/**
 * Discards the target and every staging directory of this migration; their fences stay (CUT-7). A
 * target that a node has run on stays parked until the node has passed its probe on the source
 * (CUT-11).
 */
import { hasCode } from '../../core/errors.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import type { LeftAside } from '../../schemas/binding-record.ts';
import { removeDraft, removeFence } from '../../storage/binding/fences/fence-file.ts';
import { ownPaths, parkedUris } from '../../storage/binding/fences/parking.ts';
import {
  moveToTrash,
  parkedName,
  removeTrash,
  trashName,
} from '../../storage/binding/fences/path-fence.ts';
import {
  holdsAnything,
  missingLocations,
} from '../../storage/binding/locations/location-marker.ts';
import { copiesOf, type Copy } from '../../storage/binding/migration/copies.ts';
import {
  acceptedLosses,
  resultsOf,
  wasAdmitted,
} from '../../storage/binding/migration/migration-history.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import { namesText } from '../../storage/snapshots/snapshot-listing.ts';
import { hasReachedTarget, inspect } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { locationDoubt } from './checks/copy-findings.ts';
import { rivalsOf } from './checks/rivals.ts';
import { ifSourceIsThere } from './checks/source-checks.ts';
import { survivorDoubt } from './checks/survivor-check.ts';
import { uncopiedNames } from './checks/uncopied-files.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';

export const discard: StepBody = async (step) => {
  const { migration } = step.guard;
  const { to } = copiesOf(migration);
  const isEqual = resultsOf(migration, 'rollback-digest').at(-1)?.info.equal;
  // The operator has given it up, or the source was in doubt: it may hold what the source lacks.
  if (isEqual === false && (await mayHoldTarget(step)))
    return keepTarget(step, 'the rollback did not find it equal to the source');
  if (wasAdmitted(migration))
    return discardStaging(step, { parked: to.tag } satisfies StepFacts['discard']);
  return deleteTarget(step);
};

/** Deletes a target that `discard` has only parked, once `probe` has passed on the source. */
export function thenDeleteTarget(probe: StepBody): StepBody {
  return async (step) => {
    const probed = await probe(step);
    const isParked = resultsOf(step.guard.migration, 'discard').at(-1)?.info.parked;
    if (probed.outcome !== 'done' || isParked === undefined) return probed;
    // The probe may have taken an hour.
    const deleted = await ifSourceIsThere(deleteUnlessBehind)(step);
    return { ...deleted, info: { ...probed.info, ...deleted.info } };
  };
}

/**
 * Deletes the target, unless the source has lost something or lacks a write of the target. A node
 * also passes its probe on a source that was emptied, or has lost a file since.
 */
async function deleteUnlessBehind(step: Step): Promise<StepEnding> {
  const { signal } = step.attempt;
  const doubt = await survivorDoubt(inspect(step), { side: 'source', serves: true, signal });
  const rivals = doubt === null ? await rivalsOf(inspect(step), { kept: 'source' }) : [];
  const found = (doubt ?? rivals.find(({ side }) => side === 'target'))?.found;
  return found === undefined ? deleteTarget(step) : keepTarget(step, found.replace(/^The/, 'the'));
}

async function deleteTarget(step: Step): Promise<StepEnding> {
  const { results } = step.guard.migration;
  const { to } = copiesOf(step.guard.migration);
  const inspection = inspect(step);
  const missing = (await hasReachedTarget(inspection))
    ? await locationDoubt(inspection, 'target')
    : null;
  if (missing !== null) return keepTarget(step, `${missing}, so nothing was deleted there`);
  const parked = parkedUris(step.context.families, to.uris, to.tag);
  const others = await uncopiedNames(step.context, step.guard.migration, parked);
  if (others.length > 0) {
    return keepTarget(step, `its directory also holds ${namesText(others).slice(0, 500)}`);
  }
  // Before publishing, the data at a shared location does not belong to this migration.
  if (results.some(({ did }) => did === 'publish')) {
    try {
      await withdraw(step, to.uris);
    } catch (error) {
      // After its probe the node runs, and may have the shared store open for its other groups.
      if (step.phase !== 'probe-back' || !hasCode(error, 'instance.locked')) throw error;
      return keepTarget(step, 'a process has its shared store open, so nothing was deleted');
    }
  }
  await discardWritten(step, to);
  return discardStaging(step, { discarded: to.tag });
}

/** Whether the target may still exist. False if an earlier pass of this rollback has deleted it. */
async function mayHoldTarget(step: Step): Promise<boolean> {
  const { files, families } = step.context;
  const { results } = step.guard.migration;
  const { to } = copiesOf(step.guard.migration);
  // Its disk may come back, although the empty mount point has been marked and fenced. In place,
  // any accepted loss concerns that disk.
  const accepted = acceptedLosses(results);
  if (accepted.some((loss) => loss === 'target-lost' || isInPlace(step.guard.migration)))
    return true;
  if ((await locationDoubt(inspect(step), 'target')) !== null) return true;
  const parked = ownPaths(families, to.uris).map((path) => parkedName(path, to.tag));
  // An instance without paths is never parked.
  return parked.length === 0 || holdsAnything(files, parked);
}

async function keepTarget(step: Step, reason: string): Promise<StepEnding> {
  const { uris, tag } = copiesOf(step.guard.migration).to;
  const why = `the target: ${reason}`;
  const kept: LeftAside = { kind: 'instance', uris, tag, why };
  return discardStaging(step, { kept: tag, reason: why }, [kept]);
}

/**
 * Discards the staging directories that were left to late attempts, except those on a missing disk,
 * and ends the step.
 * @param kept anything else that the step leaves behind
 */
export async function discardStaging(
  step: Step,
  info: StepEnding['info'],
  kept: readonly LeftAside[] = [],
): Promise<StepEnding> {
  const left: LeftAside[] = [];
  for (const aside of step.guard.migration.leftAside) {
    const { kind, uris, tag } = aside;
    const isThere =
      kind === 'staging' && (await missingLocations(inspect(step), uris)).length === 0;
    if (isThere) await discardPlace(step, uris, tag);
    else if (!kept.some((one) => one.tag === tag)) left.push(aside);
  }
  return {
    outcome: 'done',
    info,
    change: (record, migration) => ({
      ...record,
      migration: { ...migration, leftAside: [...left, ...kept] },
    }),
  };
}

/** Removes the data that an instance wrote at locations that it shares with others. */
export async function withdraw({ guard, context }: Step, uris: InstanceUris): Promise<void> {
  const { files, families } = context;
  await guard.effect(async () => families.familyOf(uris).withdraw?.(uris, { files }));
}

/** Removes the copy that the present copying has written, and never the one that it has read. */
export function discardWritten(step: Step, { uris, tag }: Copy<'to'>): Promise<void> {
  return discardPlace(step, uris, tag);
}

/** Removes a parked instance or staging directory. Does nothing if it is done already. */
export async function discardPlace(step: Step, uris: InstanceUris, tag: string): Promise<void> {
  const { files, families } = step.context;
  for (const path of ownPaths(families, uris)) {
    const parked = parkedName(path, tag);
    const trash = trashName(parked, 'discarded');
    // Left by an attempt that was killed between the two operations.
    await removeTrash(files, trash);
    await step.guard.effect(async () => {
      await removeDraft(files, parked);
      // A fence that an unfinished attempt prepared, but never moved to its path.
      if ((await readFence(files, parked)) !== null) await removeFence(files, parked);
      else await moveToTrash(files, { parked, trash });
    });
    await removeTrash(files, trash);
  }
}
