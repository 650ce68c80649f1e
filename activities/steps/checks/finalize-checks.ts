/**
 * The preconditions of finalize (CUT-11, CUT-13). They are checked before the record says
 * `finalize`, while a rollback is still possible, and again by each later attempt.
 */
import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { MigrationState } from '../../../schemas/binding-record.ts';
import { describe, lookAt } from '../../../storage/binding/fences/fence-file.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import { hasAccepted } from '../../../storage/binding/migration/migration-history.ts';
import type { AgentContext } from '../../agent-context.ts';
import { requireLocation, requireOrAsk } from '../../step-runner/step-locations.ts';
import {
  bothStates,
  inspectionOf,
  isFenced,
  locationDoubt,
  stampDoubt,
  type Inspection,
} from './copy-findings.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { adoptionOffer, changedByHand, signOfRepair } from './repair-checks.ts';

/**
 * @throws `location.missing`, `fence.unexpected`, `instance.missing`, `migration.needs-choice`,
 *   `replica.changed-by-hand`, `replica.storage-lost`
 */
export async function requireFinalizable(
  context: AgentContext,
  migration: MigrationState,
): Promise<void> {
  // In that mode the source is the target. A storage host may hold it, or have moved it since.
  if (migration.mode === 'binary') return;
  const inspection = inspectionOf(context, migration);
  // Moving the source aside destroys nothing, so a finalize that has begun may complete.
  const needsTarget = migration.phase !== 'finalize' || migration.input.policy.deleteSource;
  if (needsTarget) await requireTarget(inspection);
  await requireOrAsk(inspection, 'source');
  if (migration.phase === 'finalize' || hasAccepted(migration, 'target-behind')) return;
  const found = await signOfRepair(inspection);
  if (found !== null) throw changedByHand(context, { replica: migration.input.replica, found });
}

async function requireTarget(inspection: Inspection): Promise<void> {
  const { files, families, migration } = inspection;
  const { uris } = migration.target;
  for (const path of ownPaths(families, uris)) {
    const found = await lookAt(files, path);
    if (found.kind === 'directory') continue;
    await requireLocation(inspection, 'target');
    const actual = `${describe(found)} is at ${path}`;
    throw lossOfLive(migration, actual) ?? fail('fence.unexpected', { path, actual });
  }
  // Once the source has been moved aside, its parked name no longer tells the two apart.
  if (
    isInPlace(migration) &&
    migration.phase !== 'finalize' &&
    (await isFenced(inspection, 'target'))
  ) {
    const [path = uris.log] = ownPaths(families, uris);
    throw fail('fence.unexpected', { path, actual: 'the directory there is not the target' });
  }
  if ((await families.familyOf(uris).occupied(uris, { files })) === null) {
    await requireLocation(inspection, 'target');
    const actual = 'its directories are empty';
    throw lossOfLive(migration, actual) ?? fail('instance.missing', { instance: uris.log, actual });
  }
  const doubt =
    (await locationDoubt(inspection, 'target')) ?? (await stampDoubt(inspection, 'target'));
  if (doubt === null || hasAccepted(migration, 'target-behind')) return;
  const more =
    migration.mode === 'stopped'
      ? [...(await bothStates(inspection)), adoptionOffer(inspection)]
      : [];
  const { replica } = migration.input;
  throw needsChoice({ replica, found: [doubt, ...more], choices: ['target-behind'] });
}

/** A live replica has another remedy, because its mirror has received every write. */
function lossOfLive({ mode, input, target }: MigrationState, actual: string): Error | null {
  const details = { replica: replicaText(input.replica), instance: target.uris.log, actual };
  return mode === 'live' ? fail('replica.storage-lost', details) : null;
}
