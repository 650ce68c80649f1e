/** How far a fleet's waves have been approved, begun and shown. Waves are counted from 0. */
import type { RolloutPolicy } from '../../../schemas/rollout-policy.ts';

export class Waves {
  /**
   * `approved` counts the waves that may begin. `announced` counts the waves whose beginning is in
   * the audit log.
   */
  approved: number;
  announced = 0;
  /** Who approved each wave, by the wave's number. */
  approvers: Readonly<Record<string, string>> = {};
  /** The furthest wave that the status has shown; null before the first decision. */
  reached: number | null = null;
  /**
   * The last wave for which a notification asked for approval. The first wave needs no approval.
   */
  asked = 0;
  /** Since when each freeze, by its id, has kept clusters of this wave from beginning. */
  frozen: { readonly wave: number; readonly sinceMs: Readonly<Record<string, number>> } = {
    wave: 0,
    sinceMs: {},
  };

  constructor({ approval, waves }: RolloutPolicy) {
    // The start is the approval of the first wave.
    this.approved = approval === 'per-wave' ? 1 : waves.length;
  }
}

type Whole = { readonly waves: Waves };

export function approveWaves({ waves }: Whole, count: number, by: Waves['approvers'] = {}): void {
  waves.approvers = { ...by, ...waves.approvers };
  waves.approved = Math.max(waves.approved, count);
}

export function noteWave(
  { waves }: Whole,
  what: 'announced' | 'reached' | 'asked',
  n: number,
): void {
  waves[what] = n;
}

export function noteFrozen({ waves }: Whole, frozen: Waves['frozen']): void {
  waves.frozen = frozen;
}
