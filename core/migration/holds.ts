/** A pause or an emergency stop, which outlives the workflow that accepted it (OPS-16). Pure. */

export const holdKinds = ['paused', 'stopped'] as const;

export interface Hold {
  readonly kind: (typeof holdKinds)[number];
  readonly by: string;
  /** Empty if none was given. */
  readonly reason: string;
}

/** Such as `ann stopped it: error rate is up`. */
export function holdText({ kind, by, reason }: Hold): string {
  return `${by} ${kind} it${reason === '' ? '' : `: ${reason}`}`;
}
