/**
 * An earlier release copied only the listed files of a snapshot. If it began this migration, the
 * source may hold the only copy of the others, and finalize must not delete it (CUT-8). The same
 * holds for other files in its directories (CUT-23).
 */
import { basename } from 'node:path';

import { guardsIn } from '../../../storage/binding/fences/family-guards.ts';
import { directoryOf, ownNamesOf } from '../../../storage/binding/fences/in-place.ts';
import { otherFilesOf } from '../../../storage/binding/locations/other-files.ts';
import type { Migration } from '../../../storage/binding/migration/copies.ts';
import { versionsOfCopies } from '../../../storage/binding/migration/migration-history.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { namesText, pathsThatAre } from '../../../storage/snapshots/snapshot-listing.ts';
import { inspect } from '../../step-runner/step-locations.ts';
import type { Step } from '../../step-runner/step.ts';
import { rivalsOf } from './rivals.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { generationStampName } from '../../../storage/binding/record/generation-stamp.ts';

/**
 * Why the source is kept although the policy deletes it; null if it need not be.
 * @param locations where the source may be now; an interrupted attempt may have moved it
 */
export async function whySourceIsKept(
  step: Step,
  locations: readonly InstanceUris[],
): Promise<string | null> {
  const { context, targetDoubt } = step;
  const { migration } = step.guard;
  if (!migration.input.policy.deleteSource) return null;
  if (targetDoubt) return 'the source was kept, because the target is in doubt';
  const rivals = migration.mode === 'live' ? [] : await rivalsOf(inspect(step), { kept: 'target' });
  if (rivals.some(({ isOwn }) => isOwn))
    return 'the source was kept, because it may hold writes that the target lacks';
  for (const uris of locations) {
    const others = await uncopiedNames(context, migration, uris);
    if (others.length > 0) {
      return `the source was kept, because its directory also holds ${namesText(others).slice(0, 500)}`;
    }
    if (!versionsOfCopies(migration).includes(1)) continue;
    const tree = await context.families.familyOf(uris).surveySnapshot?.(uris, context);
    const names = tree ? [...pathsThatAre('unlisted', tree.files), ...tree.unsupported] : [];
    if (names.length === 0) continue;
    return `the source was kept, because an earlier release did not copy these files of its snapshot: ${namesText(names).slice(0, 500)}`;
  }
  return null;
}

/** The files that would be lost if this copy were deleted. */
export async function uncopiedNames(
  context: Step['context'],
  migration: Migration,
  uris: InstanceUris,
): Promise<string[]> {
  const beside = isInPlace(migration) ? await namesBeside(context, uris) : [];
  if (beside.length > 0) return beside;
  return (await otherFilesOf(context, uris)).strays.map(({ path }) => basename(path));
}

/** The files that no copy carries in the one directory that is moved for the instance. */
export async function namesBeside(
  { files, families }: Pick<Step['context'], 'files' | 'families'>,
  uris: InstanceUris,
): Promise<string[]> {
  const [directory, own] = [directoryOf(families, uris), ownNamesOf(families, uris)];
  if (directory === null || own === null) return [];
  if ((await files.stat(directory))?.kind !== 'directory') return [];
  const known = new Set([...own, ...(await guardsIn(files, directory))]);
  const isOurs = (name: string) =>
    /^\.?quorumshift/.test(name) || name.endsWith(generationStampName);
  return (await files.list(directory))
    .filter((name) => !known.has(name) && !isOurs(name))
    .toSorted();
}
