/**
 * The state that the rollout takes over from an interrupted workflow with the same rollout id
 * (checkpoint.ts).
 */
import type { Recalled } from '../../../activities/contract.ts';
import type { KeptCluster, KeptMember } from '../../../schemas/checkpoint/kept-run.ts';

export class Takeover {
  /** The store's answer, until the loop has applied it. */
  answer?: Recalled;
  /** The stored decisions that concern single members. */
  rollbacks: KeptCluster['rollbacks'] = [];
  members: Readonly<Record<string, KeptMember>> = {};
  /** The failures that wait for an operator, until the members are found. */
  failures: Pick<KeptCluster, 'failed' | 'preflight' | 'heldLeader'> = {};
  /**
   * A resume arrived before the members were found, so the members that have rolled back begin
   * again.
   */
  isRetried = false;
  /** This workflow or an interrupted one has compared the input with the machines' records. */
  isVerified = false;
  /** The id belongs to another input, so the workflow fails without changing anything. */
  conflict?: { readonly of: 'store' | 'record'; readonly difference: string };
}

type Whole = { readonly takeover: Takeover };

export function noteAnswer({ takeover }: Whole, answer: Recalled): void {
  takeover.answer = answer;
}

export function dropAnswer({ takeover }: Whole): void {
  delete takeover.answer;
}

export function noteDecisions({ takeover }: Whole, stored: Omit<KeptCluster, 'input'>): void {
  const { failed, preflight, heldLeader } = stored;
  takeover.isVerified ||= stored.isVerified;
  takeover.rollbacks = stored.rollbacks;
  takeover.members = stored.members ?? {};
  takeover.failures = {
    ...(failed && { failed }),
    ...(preflight && { preflight }),
    ...(heldLeader !== undefined && { heldLeader }),
    ...takeover.failures,
  };
}

export function retryStored({ takeover }: Whole): void {
  takeover.isRetried = true;
  takeover.failures = {};
}

export function noteVerified({ takeover }: Whole): void {
  takeover.isVerified = true;
}

export function noteConflict(
  { takeover }: Whole,
  of: 'store' | 'record',
  difference: string,
): void {
  takeover.conflict = { of, difference };
}
