/**
 * Removes fences that are no longer needed, which a rolled-back migration left at its target.
 * During the removal, no record on the machine can start to name the path.
 */
import { fail } from '../../../core/errors.ts';
import { parseReplica } from '../../../core/ids.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readInnerFence, type Fence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { importOwner } from '../offline/offline-import.ts';
import { readJournal } from '../record/journal.ts';
import { namingAlone, requireUnnamed } from '../record/named-instances.ts';
import { replicaDirectory } from '../record/replica-directory.ts';
import { lookAt, removeDraft, removeFence } from './fence-file.ts';
import { ownPaths } from './parking.ts';

export interface FencedPlace {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly stateDir: string;
  readonly uris: InstanceUris;
}

/**
 * Returns the paths whose fences were removed, or none if there were none. May be repeated after a
 * crash.
 * @throws `instance.named-by-record`; `fence.needed` if data is behind a fence, an import is in
 *   progress, or a finalized migration left it, in which case nothing is removed; `instance.locked`
 */
export async function discardFences(place: FencedPlace): Promise<readonly string[]> {
  const { families, files, stateDir, uris } = place;
  return namingAlone(files, stateDir, async () => {
    await requireUnnamed(place);
    const fences = [];
    for (const path of ownPaths(families, uris)) {
      const guarded = await readInnerFence(files, path);
      if (guarded !== null) {
        const actual = `without its guards, a node of ${guarded.replica} could start empty in this directory`;
        throw fail('fence.needed', { path, actual });
      }
      const found = await lookAt(files, path);
      if (found.kind !== 'fence') continue;
      const actual = await whyNeeded(place, found.fence);
      if (actual !== null) throw fail('fence.needed', { path, actual });
      fences.push({ path, parked: found.fence.parked });
    }
    for (const { path, parked } of fences) {
      await removeDraft(files, parked);
      await removeFence(files, path);
    }
    return fences.map(({ path }) => path);
  });
}

async function whyNeeded(place: FencedPlace, fence: Fence): Promise<string | null> {
  const { files } = place;
  const { replica, migration, parked } = fence;
  if (migration === importOwner.migration) {
    return 'an import has not finished; import again, or run "import --discard"';
  }
  if ((await files.stat(parked)) !== null) return `${parked} exists`;
  const { journal } = replicaDirectory(place.stateDir, parseReplica(replica));
  const lines = await readJournal(files, journal);
  const ended = lines.findLast(
    (line) => line['event'] === 'ended' && line['endedMigration'] === migration,
  );
  const risk = `a node that is still configured with the old path of ${replica} would start empty, and forget its votes`;
  if (ended?.['result'] === 'finalized') return `${migration} was finalized: ${risk}`;
  if (fence.holds !== 'deleted' || lines.length > 0) return null;
  return `${place.stateDir} has no journal of ${replica}, so ${migration} may have been finalized: ${risk}`;
}
