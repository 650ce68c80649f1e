/**
 * The locations that must be present before a step runs (CUT-13), and the markers that identify
 * them from a migration's first step to its last.
 */
import { QuorumshiftError } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { Loss, Side } from '../../core/migration/losses.ts';
import { decisionIn } from '../../core/migration/step-facts.ts';
import { firstPhase, type MigrationMode, type StepPhase } from '../../core/phases.ts';
import { ownPaths, parkedUris } from '../../storage/binding/fences/parking.ts';
import { instanceAccess } from '../../storage/binding/locations/instance-access.ts';
import {
  holdsAnything,
  readMarking,
  unlessFailing,
  writeMarkers,
  writeMarking,
} from '../../storage/binding/locations/location-marker.ts';
import { copiesOf, copyOn } from '../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../storage/binding/migration/loss-choice-error.ts';
import { hasDecidedOn, resultsOf } from '../../storage/binding/migration/migration-history.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import type { PathAccess } from '../../storage/files/file-layer.ts';
import {
  bothStates,
  inspectionOf,
  locationDoubt,
  type Inspection,
} from '../steps/checks/copy-findings.ts';
import type { Step } from './step.ts';

/**
 * With `wait`, the step fails until the disk is back. With `ask`, an operator may also accept the
 * loss, and the step then runs without the location.
 */
type Needs = Readonly<Partial<Record<Side, 'wait' | 'ask'>>>;

const both: Needs = { source: 'wait', target: 'wait' };

/**
 * Applies to the forward direction. A step that is not listed touches no location or does its own
 * check, as do all steps of a copy back (`activities/steps/checks/copy-back-checks.ts`), `finalize`
 * (`activities/steps/checks/finalize-checks.ts`) and the steps that give up a side of a live
 * replica (`activities/steps/live/live-removal.ts`).
 */
const needs: Readonly<Record<MigrationMode, Partial<Record<StepPhase, Needs>>>> = {
  stopped: {
    stop: both,
    fence: both,
    look: both,
    copy: both,
    publish: { target: 'wait' },
    validate: both,
    'digest-again': both,
    swap: both,
    'rollback-stop': { target: 'ask', source: 'ask' },
  },
  // The storage host checks the primary, and offers to promote the mirror if that is lost.
  live: { mirror: both, validate: { target: 'wait' }, swap: { target: 'wait' } },
  binary: { stop: { source: 'wait' }, 'rollback-stop': { source: 'wait' } },
};

export function inspect({ context, guard }: Step): Inspection {
  return inspectionOf(context, guard.migration);
}

/** @throws `location.missing`, `migration.needs-choice` */
export async function requireLocations(step: Step): Promise<void> {
  const { mode, direction } = step.guard.migration;
  if (direction === 'back') return;
  const inspection = inspect(step);
  const wanted = Object.entries(needs[mode][step.phase] ?? {}) as [Side, Needs[Side]][];
  for (const [side, need] of wanted) {
    if (need === 'ask') await requireOrAsk(inspection, side);
    else if (side === 'source' || (await hasReachedTarget(inspection))) {
      await requireLocation(inspection, side);
    }
  }
}

/** An earlier release writes nothing at the target until it has reserved the paths. */
export async function hasReachedTarget(inspection: Inspection): Promise<boolean> {
  const { migration } = inspection;
  const isReserved = resultsOf(migration, 'fence').length + resultsOf(migration, 'mirror').length;
  return isReserved > 0 || (await readMarking(inspection)) !== null;
}

/** @throws `location.missing` */
export async function requireLocation(inspection: Inspection, side: Side): Promise<void> {
  const found = await locationDoubt(inspection, side);
  if (found === null) return;
  const replica = replicaText(inspection.migration.input.replica);
  throw new QuorumshiftError('location.missing', { replica, found, side });
}

/** @throws `migration.needs-choice` unless the location is there, or the operator has decided */
export async function requireOrAsk(inspection: Inspection, side: Side): Promise<void> {
  const { migration } = inspection;
  const doubt = await locationDoubt(inspection, side);
  if (doubt === null || hasDecidedOn(migration, side)) return;
  const isNew = side === 'target' && (await holdsSomething(inspection, side));
  const choices: Loss[] = [];
  if (migration.mode === 'live' || side === 'source' || (await mayHaveSource(inspection))) {
    choices.push(`${side}-lost`);
  }
  if (isNew) choices.push('target-behind');
  // The storage host has the files of a live replica.
  const states = migration.mode === 'stopped' ? await bothStates(inspection) : [];
  throw needsChoice({ replica: migration.input.replica, found: [doubt, ...states], choices });
}

/** Giving up the target helps only if the source is not on a lost disk too. */
async function mayHaveSource(inspection: Inspection): Promise<boolean> {
  if ((await locationDoubt(inspection, 'source')) === null) return true;
  return holdsSomething(inspection, 'source');
}

async function holdsSomething(inspection: Inspection, side: Side): Promise<boolean> {
  const { files, families, migration } = inspection;
  const paths = ownPaths(families, copyOn(migration, side).uris);
  return (await unlessFailing(() => holdsAnything(files, paths))) === true;
}

/** Why a node would start empty on the source, which is at its paths; null if it would not. */
export async function emptySourceDoubt(inspection: Inspection): Promise<string | null> {
  const doubt = await locationDoubt(inspection, 'source');
  if (doubt !== null) return doubt;
  if ((await readMarking(inspection))?.hadState !== true) return null;
  const { log } = inspection.migration.input.source;
  return (await hasState(inspection)) ? null : `The source at ${log} had state and is empty now`;
}

/** A fence counts: the storage host keeps the state behind it. */
async function hasState({ files, families, migration }: Inspection): Promise<boolean> {
  const { source } = migration.input;
  for (const path of ownPaths(families, source)) {
    if ((await readFence(files, path)) !== null) return true;
  }
  return (await families.familyOf(source).occupied(source, { files })) !== null;
}

/**
 * Marks the locations, if this is the migration's first step and they are not marked yet.
 * @throws `location.missing` if the source has gone since the preflight
 */
export async function markLocations(step: Step): Promise<void> {
  const inspection = inspect(step);
  const { mode, results } = inspection.migration;
  const isFirst = results.every((result) => decisionIn(result) !== null);
  if (step.phase !== firstPhase[mode] || !isFirst || (await readMarking(inspection))) return;
  await requireLocation(inspection, 'source');
  const hadState = mode !== 'live' && (await hasState(inspection));
  const markBoth = async () => {
    await markSide(step, 'source');
    if (mode !== 'binary') await markSide(step, 'target');
    return true;
  };
  // A program upgrade needs no permission to write beside the storage.
  const isMarked = await (mode === 'binary' ? unlessFailing(markBoth) : markBoth());
  await step.guard.effect(() =>
    writeMarking(inspection, { hasMarkers: isMarked === true, hadState }),
  );
}

/** From now on, whatever is mounted at this side's locations counts as its disk. */
export async function markSide(step: Step, side: Side): Promise<void> {
  const inspection = inspect(step);
  const { uris } = copyOn(inspection.migration, side);
  const access = await replicaAccess(inspection);
  await step.guard.effect(() => writeMarkers(inspection, { uris, access }));
}

/** The access settings of the instance that is being copied, at its paths or parked. */
export async function replicaAccess(inspection: Inspection): Promise<PathAccess | null> {
  const { families, migration } = inspection;
  const { from, to } = copiesOf(migration);
  const parked = (uris: typeof from.uris, tag: string) => parkedUris(families, uris, tag);
  const candidates = [from.uris, parked(from.uris, from.tag), parked(to.uris, to.tag)];
  for (const uris of candidates) {
    const access = await unlessFailing(() => instanceAccess(inspection, uris));
    if (access !== null) return access;
  }
  return null;
}
