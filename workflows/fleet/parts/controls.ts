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
  /** An operator has removed the limit. Otherwise null above means the limit of the policy. */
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

/** A repeated start has today's safeguards, but the rollout keeps those that it began with. */
export function restoreTerms({ controls }: Whole, stored: SiteTerms): void {
  controls.site = withSafeguards(addOverrides(controls, stored.allow), stored);
}
