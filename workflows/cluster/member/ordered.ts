/** The rollout's orders to a member's migration that are still in force. */
import type { NoWrites } from '../../../core/raft/no-writes.ts';
import type { KeptMember } from '../../../schemas/checkpoint/kept-run.ts';
import type { MemberOrder } from '../../messages.ts';

export class Ordered {
  /** The member has been sent the order to roll back. */
  isBack = false;
  /** The last permission that the member was given, with the proof's digest and the time. */
  granted: { readonly digest: string; readonly atMs: number } | null = null;
  /**
   * Why the cluster took no writes during the member's permitted stop. Absent if it kept taking
   * writes.
   */
  noWrites?: NoWrites;
  /** Who decided to finalize the member, and when the order was sent. */
  final: {
    readonly by: string;
    readonly sentMs: number | null;
    readonly isAutomatic?: true;
    /** The fleet's policy finalizes the whole wave. */
    readonly isOfWave?: true;
    /** An operator has also requested the finalize. */
    readonly isRequested?: true;
  } | null = null;
}

type Whole = { readonly ordered: Ordered };

export function noteOrdered({ ordered }: Whole, order: MemberOrder['order']): void {
  if (order === 'rollback') ordered.isBack = true;
}

export function forgetRollbackOrder({ ordered }: Whole): void {
  ordered.isBack = false;
}

export function grantPermission({ ordered }: Whole, digest: string, atMs: number): void {
  ordered.granted = { digest, atMs };
}

/** Records why a stop interrupts writes. If a member is stopped twice, the worse case is kept. */
export function noteNoWrites({ ordered }: Whole, cost: NoWrites | null): void {
  if (cost !== null && ordered.noWrites !== 'quorum') ordered.noWrites = cost;
}

export function forgetPermission({ ordered }: Whole): void {
  ordered.granted = null;
}

/** Decides to finalize the member. An earlier decision is kept. */
export function decideFinalize(
  { ordered }: Whole,
  how: { by: string; isAutomatic?: true; isOfWave?: true },
): void {
  const decided = { ...how, sentMs: null };
  ordered.final ??= decided;
  if (isAutomaticFinalize(ordered.final) && !isAutomaticFinalize(decided))
    ordered.final = { ...ordered.final, isRequested: true };
}

/** Whether the finalize was decided by a policy alone, and has not been sent yet. */
export function isAutomaticFinalize(final: NonNullable<Ordered['final']>): boolean {
  return (final.isAutomatic ?? final.isOfWave) === true && final.isRequested !== true;
}

export function noteFinalizeSent({ ordered }: Whole, by: string): void {
  ordered.final = { by, sentMs: Date.now() };
}

/**
 * Restores a stored finalize. A finalize that was already sent has passed the check of all members,
 * so it is only resent.
 */
export function restoreFinalize({ ordered }: Whole, final: NonNullable<KeptMember['final']>): void {
  const { isSent, ...how } = final;
  ordered.final ??= { ...how, sentMs: isSent ? 0 : null };
}

export function withdrawFinalize({ ordered }: Whole): void {
  ordered.final = null;
}
