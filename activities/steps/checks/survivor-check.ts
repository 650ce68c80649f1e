/**
 * Reads the copy that stays, just before another one that a node has run on is given up (CUT-18).
 *
 * The node may be running or starting, so no lock is taken, and a read may be torn. Damage looks
 * the same in every read. A torn read does not, and neither does a truncation that is in progress.
 */
import type { Side } from '../../../core/migration/losses.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { lockingProcess } from '../../../storage/binding/fences/program-lock.ts';
import { copyOn } from '../../../storage/binding/migration/copies.ts';
import { regression, type StateOutline } from '../../../storage/binding/migration/state-outline.ts';
import { expectedOutline, readingText, type Inspection } from './copy-findings.ts';
import { readUnlocked } from './read-copy.ts';

const shortReads = 8;
const wholeReads = 2;

export interface Survivor {
  readonly side: Side;
  /** Its node has just passed the probe, or has none. */
  readonly serves: boolean;
  readonly signal: AbortSignal;
}

export interface SurvivorDoubt {
  /** `unsteady`: each read has failed in another way. `locked`: its node keeps readers out. */
  readonly kind: 'behind' | 'unreadable' | 'unsteady' | 'locked';
  readonly found: string;
}

/** Null if the copy is good. Only the outline is read while a node serves from it. */
export async function survivorDoubt(
  inspection: Inspection,
  survivor: Survivor,
): Promise<SurvivorDoubt | null> {
  const { side, serves } = survivor;
  const short = await steadyDoubt(inspection, { ...survivor, isWhole: false, peeks: true });
  if (short?.kind === 'locked' && serves) return null;
  if (short !== null && short.kind !== 'unsteady') return short;
  // Only a node that writes can tear a read.
  const peeks = await isInUse(inspection, side);
  if (peeks && serves) return null;
  if (short !== null) return short;
  const whole = await steadyDoubt(inspection, { ...survivor, isWhole: true, peeks });
  return whole?.kind === 'locked' ? null : whole;
}

async function steadyDoubt(
  inspection: Inspection,
  { side, ...how }: Survivor & { readonly isWhole: boolean; readonly peeks: boolean },
): Promise<SurvivorDoubt | null> {
  const { context, migration } = inspection;
  const expected = await expectedOutline(inspection, side);
  const failures = new Set<string>();
  let lost: string | null = null;
  for (let left = how.isWhole ? wholeReads : shortReads; left > 0; left -= 1) {
    const reading = await readUnlocked(context, copyOn(migration, side), how);
    if ('outline' in reading) {
      lost = expected && lossIn(reading.outline, expected);
      if (lost === null) return null;
    } else if (reading.isInUse === true)
      return { kind: 'locked', found: readingText(side, reading) };
    else failures.add(readingText(side, reading));
  }
  if (lost !== null) return { kind: 'behind', found: `The ${side} has gone backwards: ${lost}` };
  const [found = ''] = failures;
  return { kind: failures.size === 1 ? 'unreadable' : 'unsteady', found };
}

/** A new leader may shorten a log, but never takes a snapshot away. */
function lossIn(now: StateOutline, before: StateOutline): string | null {
  return now.snapshotIndex < before.snapshotIndex
    ? `its snapshot ends at index ${now.snapshotIndex}, but ended at ${before.snapshotIndex}`
    : regression(now, before);
}

/** bbolt waits for its lock, so trying that does not disturb a start. */
async function isInUse(inspection: Inspection, side: Side): Promise<boolean> {
  const { context, files, families, migration } = inspection;
  const { uris } = copyOn(migration, side);
  const locked = families.familyOf(uris).programLock?.(uris);
  if (locked !== undefined) return (await lockingProcess(files, locked)) !== null;
  const paths = ownPaths(families, uris);
  return (await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true })).length > 0;
}
