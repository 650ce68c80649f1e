/** What operators have requested of the whole fleet. */
import type { Decision } from '../../../core/decisions/decision.ts';
import {
  addOverrides,
  type Override,
  type SiteTerms,
  type WithSiteTerms,
} from '../../../core/migration/overrides.ts';
import { withSafeguards } from '../../../core/migration/safeguards.ts';

export class Controls {
  abandon?: Decision<'abandoned'>;
  bytesPerSecond: number | null = null;
  /**
   * An operator has removed the limit. Otherwise a null `bytesPerSecond` means the policy's limit.
   */
  isLimitRemoved = false;
  site: SiteTerms;

  constructor(request: WithSiteTerms) {
    this.site = addOverrides(request);
  }
}

type Whole = { readonly controls: Controls };

export function requestAbandon({ controls }: Whole, decision: Decision<'abandoned'>): void {
  controls.abandon ??= decision;
}

export function throttleTo({ controls }: Whole, limit: number | null, isRemoved: boolean): void {
  controls.bytesPerSecond = limit;
  controls.isLimitRemoved = isRemoved;
}

export function allowOverrides({ controls }: Whole, names: readonly Override[]): void {
  controls.site = addOverrides(controls, names);
}

/**
 * Restores the safeguards that the rollout began with. A repeated start carries the current
 * safeguards, which may differ.
 */
export function restoreTerms({ controls }: Whole, stored: SiteTerms): void {
  controls.site = withSafeguards(addOverrides(controls, stored.allow), stored);
}
