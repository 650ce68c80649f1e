/** The actions of a cluster rollout. next-action.ts chooses one, and actions.ts carries it out. */
import type { ProofName, Recalled } from '../../activities/contract.ts';
import type { RolloutMember } from '../../schemas/cluster-rollout.ts';
import type { RolloutOutcome } from '../messages.ts';
import { waitFor, type ActionOf } from '../shared/actions.ts';
import type { GateQuestion } from '../shared/gate-rules.ts';
import type { Member, Rollback } from './members.ts';
import type { Reason } from './parts/stages.ts';

export interface ClusterActions {
  /** Waits for a request, a report, the given time, or the answers to `ask`. */
  wait: { readonly waiting: Reason; readonly untilMs?: number; readonly ask?: GateQuestion };
  'wait-for-agents': { readonly waiting: Reason; readonly hosts: readonly string[] };
  'read-rollout': object;
  'await-store': object;
  /** Applies what the store has kept of an interrupted workflow. */
  'take-over': { readonly recalled: Recalled };
  amend: { readonly members: readonly RolloutMember[] };
  /** Finds out in which state an earlier run left the members. */
  'find-members': object;
  /** Continues the rollout once the state in which an earlier run left the members is known. */
  'go-on': object;
  /**
   * Starts the member's migration, or requests a report from the migration that is already running.
   */
  attach: { readonly member: string };
  preflight: object;
  'read-window': object;
  'check-group': object;
  /** Transfers the leadership. */
  transfer: { readonly from: string; readonly to: string; readonly isRollback: boolean };
  /**
   * Waits for an operator, because the same member becomes the leader again after each step-down.
   */
  'hold-leader': object;
  begin: { readonly member: string };
  /** Lets a member be stopped (without a proof) or cut over. */
  permit: { readonly member: string; readonly proof: ProofName | null };
  'roll-back': { readonly member: string; readonly back: Omit<Rollback, 'sentMs'> };
  /** Ends the migration of a member that an operator has given up. */
  drop: { readonly member: string };
  /** Checks which members were deleted, and gives them up. */
  'give-up-deleted': { readonly by: string };
  /** Applies the failure policy. */
  'handle-failure': { readonly member: string };
  'leave-out': { readonly reason: string };
  /** Skips all members, unless it turns out that a member has already been changed. */
  'give-up': { readonly reason: string };
  /** Ends the soak once all members have soaked and the policy allows finalizing them. */
  'end-soak': object;
  finalize: object;
  /** Repeats an automatic finalize that the members have refused. */
  'finalize-again': { readonly by: string };
  'begin-second-step': object;
}

export type ClusterAction =
  | ActionOf<ClusterActions>
  | { readonly do: 'end'; readonly outcome: RolloutOutcome };

/**
 * An order that had no effect is resent after this time, because the member's state may have
 * changed while the order was in transit.
 */
export const sendAgainMs = 15_000;

export const paused = waitFor({
  kind: 'paused',
  reason: 'an operator paused it',
  remedy: 'resume',
});

export const withoutSlot = waitFor({
  kind: 'slot',
  reason: 'its next member waits for a slot in its fleet',
  remedy:
    'wait; if its fleet has ended or skipped it, run "quorumshift cluster resume <cluster> --lift none"',
});

export function memberWait({ spec }: Member, says: string, untilMs = Infinity): ClusterAction {
  const reason = `${spec.member} ${says}`;
  return waitFor({ kind: 'member', reason, remedy: 'see the member’s own status' }, untilMs);
}
