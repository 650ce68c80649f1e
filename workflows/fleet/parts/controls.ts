/** What operators have requested of the whole fleet. */
import { holdsBack, type HeldAction } from '../../../core/migration/hold-table.ts';
import type { Hold } from '../../../core/migration/holds.ts';
import {
  addOverrides,
  type Override,
  type SiteTerms,
  type WithSiteTerms,
} from '../../../core/migration/overrides.ts';
import { withSafeguards } from '../../../core/migration/safeguards.ts';
import type { KeptFleet } from '../../../schemas/checkpoint/kept-run.ts';
import type { Decision, Lifting } from '../../messages.ts';
import { addHold, isSelective, liftHolds, restoreHolds } from '../../shared/holds.ts';

export class Controls {
  paused = false;
  stopped: Decision | null = null;
  holds: readonly Hold[] = [];
  /** The pause that an interrupted workflow has left, until it is lifted. */
  heldBy?: Hold;
  /** Raised by each pause and stop. */
  pauses = 0;
  /** The last resume also lifts operators' pauses of its parts, or a rollback those of clusters. */
  liftsAll = false;
  /** When that resume took effect. It may reach a cluster hours later, and lifts no newer pause. */
  resumedMs?: number;
  /** That resume's orders have not all arrived. */
  isLifting = false;
  rollback: Decision | null = null;
  /** When that was requested, or 0 after an interruption. It overrides no newer pause. */
  rollbackMs?: number;
  abandon?: Decision;
  bytesPerSecond: number | null = null;
  /** An operator has removed the limit. Otherwise null above means the limit of the policy. */
  isLimitRemoved = false;
  site: SiteTerms;

  constructor(request: WithSiteTerms) {
    this.site = addOverrides(request);
  }
}

type Whole = { readonly controls: Controls };

/** Whether the fleet is paused or stopped. */
export function isHeld({ controls }: Whole): boolean {
  return controls.paused || controls.stopped !== null;
}

/** Whether the fleet's stop or pause delays the action in all its clusters. */
export function isHeldFor({ controls: { paused, stopped } }: Whole, action: HeldAction): boolean {
  return (stopped !== null && holdsBack('stop', action)) || (paused && holdsBack('pause', action));
}

export function addFleetHold({ controls }: Whole, given: Hold): void {
  addHold(controls, given);
  if (given.kind === 'stopped') controls.stopped = { by: given.by, reason: given.reason };
  else controls.paused = true;
  controls.pauses += 1;
}

export function restoreFleetHolds({ controls }: Whole, last: Hold, all: readonly Hold[]): void {
  restoreHolds(controls, all);
  if (last.kind === 'stopped') controls.stopped ??= { by: last.by, reason: last.reason };
  else Object.assign(controls, { paused: true, heldBy: last });
}

/** @returns false if a later hold stands, or one that the resume does not lift */
export function liftFleetHolds(
  state: Whole,
  given: Lifting & { readonly pauses?: number },
): boolean {
  const { controls } = state;
  if (controls.pauses !== (given.pauses ?? controls.pauses) || !liftHolds(controls, given))
    return false;
  Object.assign(controls, { paused: false, stopped: null });
  delete controls.heldBy;
  beginLifting(state, { liftsAll: !isSelective(given), atMs: Date.now() });
  return true;
}

export function beginLifting({ controls }: Whole, resume: NonNullable<KeptFleet['resume']>): void {
  Object.assign(controls, { isLifting: true, liftsAll: resume.liftsAll, resumedMs: resume.atMs });
}

export function endLifting({ controls }: Whole): void {
  controls.isLifting = false;
}

export function requestRollback({ controls }: Whole, rollback: Decision): void {
  Object.assign(controls, { rollback, rollbackMs: Date.now(), liftsAll: true });
  delete controls.resumedMs;
}

export function restoreRollback({ controls }: Whole, rollback: Decision, atMs = 0): void {
  controls.rollback = rollback;
  controls.rollbackMs ??= atMs;
  controls.liftsAll ||= atMs > 0;
}

export function restorePauseCount({ controls }: Whole, pauses: number): void {
  controls.pauses = Math.max(controls.pauses, pauses);
}

export function requestAbandon({ controls }: Whole, decision: Decision): void {
  controls.abandon ??= decision;
}

export function throttleTo({ controls }: Whole, limit: number | null, isRemoved: boolean): void {
  controls.bytesPerSecond = limit;
  controls.isLimitRemoved = isRemoved;
}

export function allowOverrides({ controls }: Whole, names: readonly Override[]): void {
  controls.site = addOverrides(controls, names);
}

/** A repeated start has today's safeguards, but the rollout keeps those that it began with. */
export function restoreTerms({ controls }: Whole, stored: SiteTerms): void {
  controls.site = withSafeguards(addOverrides(controls, stored.allow), stored);
}
