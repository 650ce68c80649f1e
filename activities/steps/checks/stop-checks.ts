/** What the agent itself checks just before it stops, fences or starts a node (AVAIL-2 to 4). */
import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { sides } from '../../../core/migration/losses.ts';
import { decisionIn } from '../../../core/migration/step-facts.ts';
import { isNodeDown, rollbackStart } from '../../../core/phases.ts';
import { pendingRecovery } from '../../../storage/binding/locations/changed-storage.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import {
  copiedOutline,
  hasDecidedOn,
} from '../../../storage/binding/migration/migration-history.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import { readMember } from '../../members/read-member.ts';
import { requireWayBack } from '../../preflight/rollback-preflight.ts';
import { inspect } from '../../step-runner/step-locations.ts';
import type { StepBody } from '../../step-runner/step.ts';
import { bothStates, readingText, type Inspection } from './copy-findings.ts';
import { hasTargetDiverged, undecidedRivals } from './rivals.ts';
import { readOutline } from './read-copy.ts';
import {
  adoptionOffer,
  changedByHand,
  replacedTarget,
  signOfRepair,
  sourceOffer,
  unfinishedRepair,
} from './repair-checks.ts';

/** @throws `member.serves-again` */
export function ifStillAbsent(stop: StepBody): StepBody {
  return async (step) => {
    const { context, request } = step;
    if (request.onlyIfAbsent !== true) return stop(step);
    const { absence } = await readMember(context, { ...request, withPeers: true });
    if (absence !== undefined) return stop(step);
    throw fail('member.serves-again', { replica: replicaText(request.replica) });
  };
}

/**
 * A start hook may succeed although the node exits at once, as with a unit of `Type=simple`. After
 * a repair, the probe alone would fail for ever. `start` makes all checks of its own step.
 */
export function startingAgain(start: StepBody, probe: StepBody): StepBody {
  return async (step) => {
    const { context, request, guard, phase } = step;
    if (request.startsAgain !== true || guard.migration.mode === 'live') return probe(step);
    const { absence } = await readMember(context, request);
    if (absence !== 'no-process') return probe(step);
    const isIntact =
      phase === 'probe-back' ||
      guard.migration.direction === 'back' ||
      (await signOfRepair(inspect(step))) === null;
    if (!isIntact) return probe(step);
    const started = await start({ ...step, phase: phase === 'probe' ? 'start' : 'start-back' });
    return started.outcome === 'done' ? probe(step) : started;
  };
}

/** @throws `replica.changed-by-hand` while an operator's recovery of the primary is pending */
export function unlessRecovering(body: StepBody): StepBody {
  return async (step) => {
    const { replica, primary } = step.guard.record;
    const found = await pendingRecovery(step.context, primary.uris);
    if (found === null) return body(step);
    throw changedByHand(step.context, { replica, found });
  };
}

/**
 * Runs before a rollback is recorded. One that nobody has requested yields to any sign of a repair.
 * @throws `replica.changed-by-hand`, `rollback.refused`
 */
export async function requireRollbackPossible(inspection: Inspection, by: string): Promise<void> {
  const { context, migration } = inspection;
  if (rollbackStart(migration) !== 'rollback-stop') return;
  const found = await (by === 'quorumshift'
    ? signOfRepair(inspection)
    : unfinishedRepair(inspection));
  if (found !== null) throw changedByHand(context, { replica: migration.input.replica, found });
  if (!isNodeDown(migration.mode, migration.phase)) await requireWayBack(inspection);
}

/** For the first stop of a rollback. @throws `rollback.refused`, `migration.needs-choice` */
export function checkWayBack(stop: StepBody): StepBody {
  return async (step) => {
    const { mode, results } = step.guard.migration;
    const decided = results.findLast((result) => decisionIn(result)?.decision === 'rollback');
    if (!isNodeDown(mode, decided?.did ?? null)) {
      await askIfReplaced(inspect(step));
      await askIfDiverged(inspect(step));
      await requireWayBack(inspect(step));
    }
    return stop(step);
  };
}

/** `rollback-digest` would ask the same, but only after the node has been stopped and fenced. */
async function askIfReplaced(inspection: Inspection): Promise<void> {
  const { context, migration } = inspection;
  const doubt = hasDecidedOn(migration, 'target') ? null : await replacedTarget(inspection);
  if (doubt === null) return;
  const { replica } = migration.input;
  const reading = await readOutline(context, copiesOf(migration).new);
  const isUsable = 'outline' in reading || reading.isInUse === true;
  throw needsChoice({
    replica,
    found: [doubt, ...(await bothStates(inspection)), adoptionOffer(inspection)],
    choices: isUsable ? ['target-lost', 'target-behind'] : ['target-lost'],
  });
}

/** As {@link askIfReplaced}, for a node that has written both to its source and to its target. */
async function askIfDiverged(inspection: Inspection): Promise<void> {
  const { context, migration } = inspection;
  const copied = copiedOutline(migration);
  if (migration.mode !== 'stopped' || copied === null || isInPlace(migration)) return;
  if (sides.some((side) => hasDecidedOn(migration, side))) return;
  const revived = (await undecidedRivals(inspection, { kept: 'target' })).find(
    ({ tag, outline }) => tag === null && outline !== null && isAhead(outline, copied),
  );
  if (revived === undefined || !(await hasTargetDiverged(inspection))) return;
  const target = await readOutline(context, copiesOf(migration).new);
  throw needsChoice({
    replica: migration.input.replica,
    found: [revived.found, readingText('target', target), sourceOffer(inspection)],
    choices: ['source-lost', 'target-lost'],
  });
}
