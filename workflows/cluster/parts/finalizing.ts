/** How the last finalize of the members went, and what the next one may overlook. */
import type { ClusterStatus } from '../../messages.ts';

/** Why the members were not finalized (finalize-check.ts). */
interface FinalizeRefusal extends NonNullable<ClusterStatus['finalizeRefusal']> {
  /** When the first of the consecutive refusals happened. */
  readonly sinceMs: number;
  /** The requester for whom the finalize is retried automatically; null if it is not retried. */
  readonly repeatsFor: string | null;
}

export class Finalizing {
  /** `unhealthy-node` was allowed for the next finalize. */
  mayBeUnhealthy = false;
  refusal?: FinalizeRefusal;
}

type Whole = { readonly finalizing: Finalizing };

export function allowUnhealthy({ finalizing }: Whole): void {
  finalizing.mayBeUnhealthy = true;
}

export function spendAllowance({ finalizing }: Whole): void {
  finalizing.mayBeUnhealthy = false;
}

export function refuseFinalize({ finalizing }: Whole, refusal: FinalizeRefusal): void {
  finalizing.refusal = refusal;
}

export function stopRepeatingFinalize({ finalizing }: Whole): void {
  if (finalizing.refusal) finalizing.refusal = { ...finalizing.refusal, repeatsFor: null };
}

export function dropRefusal({ finalizing }: Whole): void {
  delete finalizing.refusal;
}

/** Neither the refusal nor the allowance holds once a member moves again. */
export function forgetFinalize(state: Whole): void {
  dropRefusal(state);
  spendAllowance(state);
}
