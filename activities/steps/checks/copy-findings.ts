/** Compares a copy of a stopped replica with what its migration has recorded of it (CUT-12). */
import { replicaText } from '../../../core/ids.ts';
import { sides, type Side } from '../../../core/migration/losses.ts';
import { ownPaths, parkedUris } from '../../../storage/binding/fences/parking.ts';
import {
  missingLocations,
  type MigrationSite,
} from '../../../storage/binding/locations/location-marker.ts';
import { copyOn, type Migration } from '../../../storage/binding/migration/copies.ts';
import { leastOutline } from '../../../storage/binding/migration/earlier-records.ts';
import {
  recordedOutline,
  resultsOf,
} from '../../../storage/binding/migration/migration-history.ts';
import {
  outlineText,
  regression,
  type StateOutline,
} from '../../../storage/binding/migration/state-outline.ts';
import { stampOf } from '../../../storage/binding/record/generation-stamp.ts';
import { readFence } from '../../../storage/files/fence-text.ts';
import type { AgentContext } from '../../agent-context.ts';
import { readOutline, type Outlined, type Reading, type TaggedCopy } from './read-copy.ts';
import { isAtPath, isInPlace } from '../../../storage/binding/migration/path-occupant.ts';

/** A migration, and the agent that inspects it. */
export interface Inspection extends MigrationSite {
  readonly context: AgentContext;
}

export function inspectionOf(context: AgentContext, migration: Migration): Inspection {
  const { files, families, config } = context;
  return { context, files, families, stateDir: config.stateDir, migration };
}

/** Names the locations of this side that are not recognised; null if all are. */
export async function locationDoubt(site: MigrationSite, side: Side): Promise<string | null> {
  const missing = await missingLocations(site, copyOn(site.migration, side).uris);
  if (missing.length === 0) return null;
  return `The ${side}'s disk at ${missing.join(', ')} is not mounted, or was wiped or replaced`;
}

/** The generation of the copy's last admission; null if the record has none. */
export function admittedGeneration({ uris, tag, migration }: TaggedCopy): number | null {
  const admitted = resultsOf(migration, 'admit').findLast(({ info }) => {
    return info.admitted === uris.log && (info.from ?? tag) === tag;
  });
  return admitted === undefined ? null : (admitted.info.generation ?? 0);
}

/** Whether the copy has this replica's stamp, of that generation or later, in a readable file. */
export async function hasStamp(
  site: MigrationSite,
  side: Side,
  generation: number,
): Promise<boolean> {
  const { families, migration } = site;
  const { uris, tag } = copyOn(migration, side);
  for (const at of [uris, parkedUris(families, uris, tag)]) {
    const stamp = await stampOf({ ...site, uris: at }).catch(() => null);
    if (stamp?.replica !== replicaText(migration.input.replica)) continue;
    if (stamp.generation >= generation) return true;
  }
  return false;
}

/** Null if the copy has the stamp from its last admission, or was never stamped. */
export async function stampDoubt(site: MigrationSite, side: Side): Promise<string | null> {
  const copy = copyOn(site.migration, side);
  const { uris } = copy;
  const generation = admittedGeneration(copy);
  if (generation === null || ownPaths(site.families, uris).length === 0) return null;
  if (await hasStamp(site, side, generation)) return null;
  return `The ${side} at ${uris.log} has lost its stamp: it may have been wiped, or restored from a backup`;
}

/** The minimum that this side has to hold; null if nothing was recorded. */
export async function expectedOutline(
  site: MigrationSite,
  side: Side,
): Promise<StateOutline | null> {
  return recordedOutline(site.migration, side) ?? leastOutline(site);
}

/** Describes any loss that a short read finds in a copy; null if none, or if a node is using it. */
export async function stateDoubt(
  inspection: Inspection,
  { side, expected }: { readonly side: Side; readonly expected: StateOutline | null },
  justRead?: Reading<Outlined>,
): Promise<string | null> {
  const { context, families, migration } = inspection;
  const copy = copyOn(migration, side);
  const paths = ownPaths(families, copy.uris);
  if (paths.length === 0) return null;
  if (!(await isFenced(inspection, side))) {
    // braft takes no lock, and its files change while they are read.
    const holders = await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true });
    if (holders.length > 0) return null;
  }
  const reading = justRead ?? (await readOutline(context, copy));
  if ('damage' in reading) return reading.isInUse === true ? null : readingText(side, reading);
  const lost = expected && regression(reading.outline, expected);
  return lost === null ? null : `The ${side} has gone backwards: ${lost}`;
}

/** Whether a fence, or in place another directory, keeps a node from starting on this side. */
export async function isFenced(site: MigrationSite, side: Side): Promise<boolean> {
  const { files, families, migration } = site;
  const { uris, tag } = copyOn(migration, side);
  for (const path of ownPaths(families, uris)) {
    if ((await readFence(files, path)) !== null) return true;
    const isTaken = isInPlace(migration) && (await files.stat(path))?.kind === 'directory';
    if (isTaken && !(await isAtPath(site, path, tag))) return true;
  }
  return false;
}

export function readingText(side: Side, reading: Reading<Outlined>): string {
  if ('outline' in reading) return `The ${side} holds ${outlineText(reading.outline)}`;
  if (reading.isInUse === true) return `The ${side} is in use by a process`;
  return `The ${side} cannot be read: ${reading.damage}`;
}

/** Both states as a short read shows them, for an operator who has to choose. */
export async function bothStates(inspection: Inspection): Promise<string[]> {
  const states: string[] = [];
  for (const side of sides) {
    const reading = await readOutline(inspection.context, copyOn(inspection.migration, side));
    const isGone = 'damage' in reading && (await locationDoubt(inspection, side)) !== null;
    states.push(
      isGone && reading.isInUse !== true
        ? `The ${side} cannot be read without its disk`
        : readingText(side, reading),
    );
  }
  return states;
}
