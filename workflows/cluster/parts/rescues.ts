/** The rescues of the rollout's members, in which an agent restarts a node by itself (AVAIL-6). */

/** Retries after a rescue are limited, because each one stops a server again (AVAIL-7). */
const mostRetries = 2;

export class Rescues {
  /** How many migrations were begun again after a rescue. */
  retries = 0;
}

type Whole = { readonly rescues: Rescues };

export function restoreRetries({ rescues }: Whole, retries: number): void {
  rescues.retries = Math.max(rescues.retries, retries);
}

/** @returns false if no retry is left */
export function spendRetry({ rescues }: Whole): boolean {
  if (rescues.retries >= mostRetries) return false;
  rescues.retries += 1;
  return true;
}
