/** What operators and the fleet have requested of the whole rollout. */
import type { Authored, Hold } from '../../../core/migration/holds.ts';
import { addOverrides, type Override, type SiteTerms } from '../../../core/migration/overrides.ts';
import { withSafeguards } from '../../../core/migration/safeguards.ts';
import type { ClusterRollout, RolloutMember } from '../../../schemas/cluster-rollout.ts';
import type { Decision, Lifting, MigrateClusterRequest } from '../../messages.ts';
import { addHold, liftHolds, restoreHolds } from '../../shared/holds.ts';

export class Controls {
  paused: boolean;
  /** Who has paused it. */
  holds?: readonly Hold[];
  /** The stored pause of an interrupted workflow, until it is lifted. */
  heldBy?: Hold;
  /** Raised by each pause: a resume that was requested before one does not end it. */
  pauses = 0;
  /** Raised by each resume, so that an answer of the store from before it is not used. */
  resumes = 0;
  bytesPerSecond: number | null;
  /** The last throttle was an operator's, and not its fleet's. */
  isThrottledAlone = false;
  /** Who approved the cutovers; null if nobody has yet. */
  approvedBy: string | null = null;
  site: SiteTerms;
  /** The members that replace the present ones before the next action. */
  amendment?: readonly RolloutMember[];
  abandon: Decision | null = null;

  constructor(request: MigrateClusterRequest) {
    this.paused = request.paused ?? false;
    this.bytesPerSecond = request.bytesPerSecond ?? null;
    this.site = addOverrides(request);
  }
}

interface Whole {
  readonly controls: Controls;
  readonly fleet: { readonly coordinator: string | null };
}

export function takePolicy({ controls }: Whole, { policy, requestedBy }: ClusterRollout): void {
  if (policy.approval === 'none') controls.approvedBy ??= requestedBy;
  controls.bytesPerSecond ??= policy.replica.bytesPerSecond;
}

export function addPause({ controls, fleet }: Whole, decision: Authored): void {
  addHold(controls, { kind: 'paused', ...decision }, fleet.coordinator);
  controls.paused = true;
  controls.pauses += 1;
}

export function restorePauseCount({ controls }: Whole, pauses: number): void {
  controls.pauses = Math.max(controls.pauses, pauses);
}

export function restorePause({ controls, fleet }: Whole, last: Hold, all: readonly Hold[]): void {
  restoreHolds(controls, all, fleet.coordinator);
  controls.paused = true;
  controls.heldBy = last;
}

/** @returns false if a later pause stands, or a pause that the resume does not lift */
export function liftPause(
  { controls, fleet }: Whole,
  given: Lifting & { readonly pauses?: number },
): boolean {
  const { pauses = controls.pauses } = given;
  controls.resumes += 1;
  if (controls.pauses !== pauses || !liftHolds(controls, given, fleet.coordinator)) return false;
  controls.paused = false;
  delete controls.heldBy;
  return true;
}

export function throttleTo({ controls }: Whole, limit: number | null, isAlone: boolean): void {
  controls.bytesPerSecond = limit;
  controls.isThrottledAlone = isAlone;
}

export function addApproval({ controls }: Whole, by: string): void {
  controls.approvedBy ??= by;
}

export function withdrawApproval({ controls }: Whole): void {
  controls.approvedBy = null;
}

export function allowOverrides({ controls }: Whole, names?: readonly Override[]): void {
  controls.site = addOverrides(controls, names);
}

export function requestAmendment({ controls }: Whole, members: readonly RolloutMember[]): void {
  controls.amendment = members;
}

export function endAmendment({ controls }: Whole): void {
  delete controls.amendment;
}

export function requestAbandon({ controls }: Whole, decision: Decision): void {
  controls.abandon = decision;
}

/** A repeated start has today's safeguards, but the rollout keeps those that it began with. */
export function restoreTerms({ controls }: Whole, stored: SiteTerms): void {
  controls.site = withSafeguards(addOverrides(controls, stored.allow), stored);
}
