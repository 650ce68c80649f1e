/** The freezes that cover the cluster, as the control store has last reported them (OPS-21). */
import { comingAfter, standingAt, type Freeze } from '../../../core/migration/freezes.ts';

export interface Freezes {
  known?: readonly Freeze[];
  /** The other clusters that the agents have reported as sharing a member's process. */
  sharing?: readonly string[];
}

/** The part is absent until the rollout learns of a freeze or a shared process. */
type Whole = { freezes?: Freezes };

export function noteFreezes(state: Whole, known: readonly Freeze[]): void {
  if (known.length > 0 || state.freezes) state.freezes = { ...state.freezes, known };
}

export function noteSharing(state: Whole, clusters: readonly string[]): void {
  if (clusters.length === 0) return;
  const sharing = [...new Set([...(state.freezes?.sharing ?? []), ...clusters])];
  state.freezes = { ...state.freezes, sharing };
}

export function standingFreeze({ freezes }: Whole, nowMs: number): Freeze | undefined {
  return standingAt(freezes?.known ?? [], nowMs)[0];
}

/** When the next freeze begins; Infinity if none is known. */
export function nextFreezeMs({ freezes }: Whole, nowMs: number): number {
  return comingAfter(freezes?.known ?? [], nowMs)[0]?.fromMs ?? Infinity;
}
