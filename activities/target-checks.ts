/** Checks a stopped replica's new primary before a node may start on it (CUT-12, CUT-13). */
import { hasAccepted, wasAdmitted } from '../storage/binding/migration-history.ts';
import { needsChoice } from '../storage/binding/needs-choice.ts';
import { ownPaths } from '../storage/binding/parking.ts';
import { readFence } from '../storage/fence-text.ts';
import { fail } from '../core/errors.ts';
import { replicaText } from '../core/ids.ts';
import {
  bothStates,
  copyOf,
  expectedOutline,
  locationDoubt,
  stampDoubt,
  stateDoubt,
} from './copy-findings.ts';
import { readOutline } from './read-copy.ts';
import { inspect, markSide, requireLocation } from './step-locations.ts';
import type { Step } from './step.ts';

/**
 * What the instance that is being admitted or started has lost; null if nothing. That is the target
 * or, in a copy back, the fresh instance at the source's paths. Both must hold the target's state.
 */
export async function primaryDoubt(step: Step): Promise<string | null> {
  const inspection = inspect(step);
  const side = step.guard.migration.direction === 'back' ? 'source' : 'target';
  const doubt = (await locationDoubt(inspection, side)) ?? (await stampDoubt(inspection, side));
  if (doubt !== null || !(await isFenced(step))) return doubt;
  return stateDoubt(inspection, { side, expected: await expectedOutline(inspection, 'target') });
}

/**
 * @throws `location.missing`, `target.damaged`; `migration.needs-choice` if a node has run on the
 *   target and it can be read
 */
export async function requireSoundTarget(step: Step): Promise<void> {
  const { record, migration } = step.guard;
  const inspection = inspect(step);
  const doubt = await primaryDoubt(step);
  if (doubt === null) return;
  const reading = await readOutline(step.context, copyOf(migration, 'target'));
  const mayChoose = step.phase === 'admit' && wasAdmitted(migration) && !('damage' in reading);
  if (mayChoose && hasAccepted(migration, 'target-behind')) return markSide(step, 'target');
  if (mayChoose) {
    const found = [doubt, ...(await bothStates(inspection))];
    throw needsChoice({ replica: record.replica, found, choices: ['target-behind'] });
  }
  await requireLocation(inspection, 'target');
  throw fail('target.damaged', { replica: replicaText(record.replica), found: doubt });
}

/** Once all its fences are gone, a node may be writing to it. */
export async function isFenced({ context, guard }: Step): Promise<boolean> {
  const { files, families } = context;
  for (const path of ownPaths(families, guard.migration.target.uris)) {
    if ((await readFence(files, path)) !== null) return true;
  }
  return false;
}
