/** A migration's pauses, its throttle and its overrides. control.ts tells the machine of them. */
import type { RequestedControl } from '../../../activities/messages/migration.ts';
import { isInherited, type Hold } from '../../../core/migration/holds.ts';
import type { LocalPause, MachineNotes } from '../../../core/migration/machine-notes.ts';
import { addOverrides, type Override, type SiteTerms } from '../../../core/migration/overrides.ts';
import type { KeptMigration } from '../../../schemas/checkpoint/kept-run.ts';
import type { Lifting, MigrateReplicaRequest, Operation } from '../../messages.ts';
import { addHold, isSelective, liftHolds, restoreHolds } from '../../shared/holds.ts';

export class Controls {
  paused = false;
  /** Who has paused it. */
  holds: readonly Hold[] = [];
  /** The pause that an earlier workflow has left, until it is lifted. */
  heldBy?: Hold;
  /** An operator has lifted a pause, which the machine or the store may still have. */
  hasLifted = false;
  /** The pause on its machine, and when it was first and last seen (local-pause.ts). */
  localPause?: { readonly pause: LocalPause; readonly sinceMs: number; readonly readMs: number };
  bytesPerSecond: number | null;
  /** Counts the pauses and throttles, so that the machine is sent the newest. */
  version = 0;
  /** Until this workflow knows the pause or the throttle itself, that of the machine applies. */
  isKnown = { pause: false, limit: false };
  /** This workflow has received a throttle, which is newer than a stored one. */
  isThrottled = false;
  /** Counts the resumes. A step that fails after one is tried again. */
  resumes = 0;
  site: SiteTerms;

  constructor(request: MigrateReplicaRequest) {
    this.bytesPerSecond = request.input.policy.bytesPerSecond;
    this.site = addOverrides(request);
    if (request.heldBy === undefined) return;
    this.heldBy = request.heldBy;
    this.paused = this.isKnown.pause = true;
  }
}

interface Whole {
  readonly controls: Controls;
  readonly rollout: { readonly coordinator: string | null };
}

function setPause(controls: Controls, paused: boolean): void {
  controls.paused = paused;
  controls.isKnown.pause = true;
  controls.version += 1;
}

export function addPause({ controls, rollout }: Whole, given: Operation): void {
  addHold(controls, { ...given, kind: 'paused' }, rollout.coordinator);
  delete controls.heldBy;
  setPause(controls, true);
}

/** @returns whether no hold is left */
export function liftPause({ controls, rollout }: Whole, given: Lifting): boolean {
  if (!isSelective(given) || (given.lift?.length ?? 0) > 0) controls.hasLifted = true;
  setPause(controls, !liftHolds(controls, given, rollout.coordinator));
  delete controls.heldBy;
  return !controls.paused;
}

export function countResume({ controls }: Whole): void {
  controls.resumes += 1;
}

/** Adds the pauses that an earlier workflow has left, unless an operator has lifted them since. */
export function restorePauses({ controls, rollout }: Whole, holds: readonly Hold[]): void {
  if (holds.length === 0 || controls.hasLifted) return;
  restoreHolds(controls, holds, rollout.coordinator);
  setPause(controls, true);
}

/** Takes the pauses of a checkpoint. */
export function restoreOwnPauses(state: Whole, { holds, hasLifted }: KeptMigration): void {
  if (holds === undefined) return;
  restorePauses(state, holds);
  state.controls.isKnown.pause = true;
  state.controls.hasLifted ||= hasLifted === true;
}

/** Takes the pause and the throttle that the machine has, as far as this workflow knows none. */
export function restoreControl(state: Whole, control: RequestedControl, isFirst: boolean): void {
  const { controls } = state;
  const { pause, limit } = controls.isKnown;
  // A rollout's orders replace its own pause, but not an operator's.
  const holds = (control.holds ?? []).filter((one) => !pause || !isInherited(one));
  if (isFirst && holds.length > 0 && !controls.hasLifted) restorePauses(state, holds);
  else if (!pause) controls.paused = control.paused;
  if (!limit) controls.bytesPerSecond = control.bytesPerSecond;
  controls.isKnown = { pause: true, limit: true };
}

/** @param isStored it is that of an earlier workflow */
export function throttleTo({ controls }: Whole, limit: number | null, isStored = false): void {
  if (isStored && controls.isThrottled) return;
  controls.bytesPerSecond = limit;
  controls.isThrottled = controls.isKnown.limit = true;
  controls.version += 1;
}

export function sendControlAgain({ controls }: Whole): void {
  controls.version += 1;
}

export function allowOverrides({ controls }: Whole, names?: readonly Override[]): void {
  controls.site = addOverrides(controls, names);
}

/** Takes the local pause, or its end, from an answer of the machine. */
export function noteLocalPause({ controls }: Whole, { localPause }: MachineNotes): void {
  const { sinceMs = Date.now() } = controls.localPause ?? {};
  if (localPause === undefined) delete controls.localPause;
  else controls.localPause = { pause: localPause, sinceMs, readMs: Date.now() };
}
