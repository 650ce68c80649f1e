/** The freezes that cover the cluster, as the control store has last reported them (OPS-21). */
import { comingAfter, standingAt, type Freeze } from '../../../core/migration/freezes.ts';

export class Freezes {
  known: readonly Freeze[] = [];
  /** The other clusters that the agents have reported as sharing a member's process. */
  sharing: readonly string[] = [];
}

type Whole = { readonly freezes: Freezes };

export function noteFreezes({ freezes }: Whole, known: readonly Freeze[]): void {
  freezes.known = known;
}

export function noteSharing({ freezes }: Whole, clusters: readonly string[]): void {
  freezes.sharing = [...new Set([...freezes.sharing, ...clusters])];
}

export function standingFreeze({ freezes }: Whole, nowMs: number): Freeze | undefined {
  return standingAt(freezes.known, nowMs)[0];
}

/** When the next freeze begins; Infinity if none is known. */
export function nextFreezeMs({ freezes }: Whole, nowMs: number): number {
  return comingAfter(freezes.known, nowMs)[0]?.fromMs ?? Infinity;
}
