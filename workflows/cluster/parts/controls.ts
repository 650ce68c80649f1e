/** What operators and the fleet have requested of the whole rollout. */
import type { Decision } from '../../../core/decisions/decision.ts';
import { addOverrides, type Override, type SiteTerms } from '../../../core/migration/overrides.ts';
import { withSafeguards } from '../../../core/migration/safeguards.ts';
import type { ClusterRollout, RolloutMember } from '../../../schemas/cluster-rollout.ts';
import type { MigrateClusterRequest } from '../../messages.ts';

export class Controls {
  bytesPerSecond: number | null;
  /** The last throttle came from an operator, and not from the cluster's fleet. */
  isThrottledAlone = false;
  /** Who approved the cutovers; null if nobody has yet. */
  approvedBy: string | null = null;
  site: SiteTerms;
  /** The members that replace the present ones before the next action. */
  amendment?: readonly RolloutMember[];
  abandon: Decision<'abandoned'> | null = null;

  constructor(request: MigrateClusterRequest) {
    this.bytesPerSecond = request.bytesPerSecond ?? null;
    this.site = addOverrides(request);
  }
}

interface Whole {
  readonly controls: Controls;
}

export function takePolicy({ controls }: Whole, { policy, requestedBy }: ClusterRollout): void {
  if (policy.approval === 'none') controls.approvedBy ??= requestedBy;
  controls.bytesPerSecond ??= policy.replica.bytesPerSecond;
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

export function requestAbandon({ controls }: Whole, decision: Decision<'abandoned'>): void {
  controls.abandon ??= decision;
}

/**
 * Restores the safeguards that the rollout began with. A repeated start carries the current
 * safeguards, which may differ.
 */
export function restoreTerms({ controls }: Whole, stored: SiteTerms): void {
  controls.site = withSafeguards(addOverrides(controls, stored.allow), stored);
}
