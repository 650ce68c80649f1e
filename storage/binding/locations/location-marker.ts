/**
 * Distinguishes a disk that is not mounted from an empty directory (CUT-13). A location is a
 * directory that holds paths of the source or the target. The first step of a migration puts a
 * marker file into each, beside the first such path, and the last step removes it. Device numbers
 * change with a reboot and the mount table differs between containers, so neither is used.
 *
 * The migration's fences, its parked directories and the replica's stamp identify a location too.
 * A migration that an earlier release began has no markers: there a directory at the instance's
 * path counts as well. `locations.json` in the state directory says which kind a migration is. It
 * is written after the markers and removed before them.
 */
import { dirname, join } from 'node:path';

import { z } from 'zod';

import { hasCode } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { InstancePlace, InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readWhole, removeDurably, writeDurably, writeSynced } from '../../files/durable-files.ts';
import { readFence } from '../../files/fence-text.ts';
import type { FileLayer, PathAccess } from '../../files/file-layer.ts';
import { systemFailure } from '../../files/system-errors.ts';
import { parkedName } from '../fences/path-fence.ts';
import { copiesOf, type Migration } from '../migration/copies.ts';
import { stampOf } from '../record/generation-stamp.ts';
import { replicaDirectory } from '../record/replica-directory.ts';
import { makeFor } from './instance-access.ts';
import { enclosingDirectory } from '../fences/in-place.ts';

/** A migration on its machine. */
export interface MigrationSite {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly stateDir: string;
  readonly migration: Migration;
}

const markingSchema = z.object({
  format: z.literal('quorumshift-locations/1'),
  migration: z.string(),
  /** False where a program upgrade may not write beside the storage. */
  hasMarkers: z.boolean(),
  /** Whether the source held any state when the migration began. */
  hadState: z.boolean(),
});

export type Marking = Pick<z.infer<typeof markingSchema>, 'hasMarkers' | 'hadState'>;

/** The file has a hundred bytes. */
const maxMarkingBytes = 4096;

/** Null before the first step, at the very end, and for a migration of an earlier release. */
export async function readMarking(site: MigrationSite): Promise<Marking | null> {
  const bytes = await readWhole(site.files, markingFile(site), maxMarkingBytes);
  if (bytes === null) return null;
  try {
    const marking = markingSchema.parse(JSON.parse(bytes.toString('utf8')));
    return marking.migration === site.migration.id ? marking : null;
  } catch {
    // Fences and stamps still identify the locations.
    return null;
  }
}

/** Durable when resolved. The markers must be durable before. */
export async function writeMarking(site: MigrationSite, marking: Marking): Promise<void> {
  const json = { format: 'quorumshift-locations/1', migration: site.migration.id, ...marking };
  await writeDurably(site.files, markingFile(site), Buffer.from(`${JSON.stringify(json)}\n`));
}

/** Marks the instance's locations, durably. Missing directories are created for `access`. */
export async function writeMarkers(
  site: MigrationSite,
  { uris, access }: { readonly uris: InstanceUris; readonly access: PathAccess | null },
): Promise<void> {
  const { id, input } = site.migration;
  const text = `Migration ${id} of ${replicaText(input.replica)} recognises this disk by this file, and removes it when it ends.\n`;
  for (const { directory, marker } of locationsOf(site, uris)) {
    await makeFor(site.files, directory, access);
    // Only its name matters, so a crash may tear its content.
    await writeSynced(site.files, marker, Buffer.from(text));
    await site.files.syncDirectory(directory);
  }
}

/** Removes the markers that are there, durably. A disk that fails keeps its marker. */
export async function removeMarkers(site: MigrationSite): Promise<void> {
  const { files, migration } = site;
  const marking = markingFile(site);
  for (const path of [`${marking}.tmp`, marking]) await removeDurably(files, path);
  const { from, to } = copiesOf(migration);
  for (const { uris } of [from, to]) {
    for (const { marker } of locationsOf(site, uris)) {
      await unlessFailing(() => removeDurably(files, marker));
    }
  }
}

/** The instance's locations that are not mounted, were wiped or replaced, or cannot be read. */
export async function missingLocations(site: MigrationSite, uris: InstanceUris): Promise<string[]> {
  const hasMarkers = (await readMarking(site))?.hasMarkers ?? false;
  const missing: string[] = [];
  for (const [i, location] of locationsOf(site, uris).entries()) {
    const isThere = await unlessFailing(
      async () =>
        (await hasTrace(site, location)) ||
        (!hasMarkers && (await passesUnmarked(site, location))) ||
        (i === 0 && (await hasStamp(site, uris))),
    );
    if (isThere !== true) missing.push(location.directory);
  }
  return missing;
}

/** A shared store need not exist yet, and neither need the snapshot directory of a source. */
async function passesUnmarked({ files, migration }: MigrationSite, at: Location) {
  const isMoved = migration.results.some(
    ({ did, next }) => did === 'fence' && next === 'stop-again',
  );
  if (at.paths.length === 0 || (at.hasOnlySnapshots && !isMoved)) return true;
  return holdsAnything(files, at.paths);
}

/** Whether a directory, a fence or anything else is at one of the paths. */
export async function holdsAnything(files: FileLayer, paths: readonly string[]): Promise<boolean> {
  for (const path of paths) if ((await files.stat(path)) !== null) return true;
  return false;
}

interface Location {
  readonly directory: string;
  readonly marker: string;
  /** The paths that the instance does not share. */
  readonly paths: readonly string[];
  readonly hasOnlySnapshots: boolean;
}

function locationsOf({ families, migration }: MigrationSite, uris: InstanceUris): Location[] {
  const outer = enclosingDirectory(families, uris);
  const places: readonly InstancePlace[] =
    outer === null
      ? families.familyOf(uris).places(uris)
      : [{ role: 'all', path: outer, shared: false }];
  const { cluster, member } = migration.input.replica;
  return [...new Set(places.map(({ path }) => dirname(path)))].map((directory) => {
    const here = places.filter(({ path }) => dirname(path) === directory);
    const paths = here.filter(({ shared }) => !shared).map(({ path }) => path);
    // Migrations of two replicas that share a store may have the same id.
    const name = paths[0] ?? `${here[0]?.path}.${cluster}.${member}`;
    const marker = `${name}.quorumshift-${migration.id}-location`;
    return {
      directory,
      marker,
      paths,
      hasOnlySnapshots: here.every(({ role }) => role === 'snapshot'),
    };
  });
}

async function hasTrace({ files, migration }: MigrationSite, at: Location): Promise<boolean> {
  const { from, to } = copiesOf(migration);
  const parked = at.paths.flatMap((path) => [from, to].map(({ tag }) => parkedName(path, tag)));
  if (await holdsAnything(files, [at.marker, ...parked])) return true;
  for (const path of at.paths) {
    if ((await readFence(files, path))?.migration === migration.id) return true;
  }
  return false;
}

async function hasStamp(site: MigrationSite, uris: InstanceUris): Promise<boolean> {
  const stamp = await stampOf({ ...site, uris }).catch(() => null);
  return stamp?.replica === replicaText(site.migration.input.replica);
}

function markingFile({ stateDir, migration }: MigrationSite): string {
  return join(replicaDirectory(stateDir, migration.input.replica).root, 'locations.json');
}

/** Null if a system call fails, as each does on a dead disk. */
export async function unlessFailing<T>(work: () => Promise<T>): Promise<T | null> {
  try {
    return await work();
  } catch (error) {
    if (isDiskFailure(error)) return null;
    throw error;
  }
}

function isDiskFailure(error: unknown): boolean {
  return hasCode(systemFailure(error) ?? error, 'io.failed');
}
