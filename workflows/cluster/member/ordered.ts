/** The rollout's orders to a member's migration that are still in force. */
import type { NoWrites } from '../../../core/raft/no-writes.ts';
import type { KeptMember } from '../../../schemas/checkpoint/kept-run.ts';
import type { MemberOrder } from '../../messages.ts';

export class Ordered {
  /** It has been sent the order to roll back. */
  isBack = false;
  /** The permission that was given last: for which proof, and when. */
  granted: { readonly digest: string; readonly atMs: number } | null = null;
  /** What a permitted stop has cost the cluster. Absent if it kept taking writes. */
  noWrites?: NoWrites;
  /** Who finalizes it, and when that was sent. */
  final: {
    readonly by: string;
    readonly sentMs: number | null;
    readonly isAutomatic?: true;
    /** Its fleet finalizes the wave by its policy. */
    readonly isOfWave?: true;
    /** An operator has requested it too. */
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

/** A member that is stopped twice keeps the worse cost. */
export function noteNoWrites({ ordered }: Whole, cost: NoWrites | null): void {
  if (cost !== null && ordered.noWrites !== 'quorum') ordered.noWrites = cost;
}

export function forgetPermission({ ordered }: Whole): void {
  ordered.granted = null;
}

/** The first decision stands. */
export function decideFinalize(
  { ordered }: Whole,
  how: { by: string; isAutomatic?: true; isOfWave?: true },
): void {
  const decided = { ...how, sentMs: null };
  ordered.final ??= decided;
  if (isAutomaticFinalize(ordered.final) && !isAutomaticFinalize(decided))
    ordered.final = { ...ordered.final, isRequested: true };
}

/** Whether no operator has asked for it, and it has not been sent. */
export function isAutomaticFinalize(final: NonNullable<Ordered['final']>): boolean {
  return (final.isAutomatic ?? final.isOfWave) === true && final.isRequested !== true;
}

export function noteFinalizeSent({ ordered }: Whole, by: string): void {
  ordered.final = { by, sentMs: Date.now() };
}

/** One that was sent has passed the check of all members, and is only sent again. */
export function restoreFinalize({ ordered }: Whole, final: NonNullable<KeptMember['final']>): void {
  const { isSent, ...how } = final;
  ordered.final ??= { ...how, sentMs: isSent ? 0 : null };
}

export function withdrawFinalize({ ordered }: Whole): void {
  ordered.final = null;
}
