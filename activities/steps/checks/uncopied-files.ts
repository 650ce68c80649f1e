/**
 * An earlier release copied only the listed files of a snapshot. If it began this migration, the
 * source may hold the only copy of the others, and finalize must not delete it (CUT-8).
 */
import { versionsOfCopies } from '../../../storage/binding/migration/migration-history.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { namesText, pathsThatAre } from '../../../storage/snapshots/snapshot-listing.ts';
import type { Step } from '../../step-runner/step.ts';

/**
 * Why the source is kept although the policy deletes it; null if it need not be.
 * @param locations where the source may be now; an interrupted attempt may have moved it
 */
export async function whySourceIsKept(
  { context, guard: { migration } }: Step,
  locations: readonly InstanceUris[],
): Promise<string | null> {
  if (!migration.input.policy.deleteSource || !versionsOfCopies(migration).includes(1)) return null;
  for (const uris of locations) {
    const tree = await context.families.familyOf(uris).surveySnapshot?.(uris, context);
    const names = tree ? [...pathsThatAre('unlisted', tree.files), ...tree.unsupported] : [];
    if (names.length === 0) continue;
    return `the source was kept, because an earlier release did not copy these files of its snapshot: ${namesText(names).slice(0, 500)}`;
  }
  return null;
}
