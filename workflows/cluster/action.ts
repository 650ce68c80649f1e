/** All that a cluster's rollout can do next: next-action.ts decides, actions.ts carries out. */
import type { ProofName } from '../../activities/contract.ts';
import type { RolloutOutcome } from '../messages.ts';
import { waitFor, type ActionOf } from '../shared/actions.ts';
import type { Member, Rollback } from './members.ts';
import type { Reason } from './state.ts';

export interface ClusterActions {
  /** Until something is requested or reported, or the time comes. */
  wait: { readonly waiting: Reason; readonly untilMs?: number };
  'wait-for-agents': { readonly waiting: Reason; readonly hosts: readonly string[] };
  'read-rollout': object;
  /** Finds out how an earlier run has left the members. */
  'find-members': object;
  /** How it has left them is known. */
  'go-on': object;
  /** Starts the member's migration, or has the one that runs report. */
  attach: { readonly member: string };
  preflight: object;
  'read-window': object;
  'check-group': object;
  /** The leader hands over. */
  transfer: { readonly from: string; readonly to: string; readonly isRollback: boolean };
  begin: { readonly member: string };
  /** Lets a member be stopped (without a proof) or cut over. */
  permit: { readonly member: string; readonly proof: ProofName | null };
  'roll-back': { readonly member: string; readonly back: Omit<Rollback, 'sentMs'> };
  /** Does what the policy says of a failure. */
  'handle-failure': { readonly member: string };
  'leave-out': { readonly reason: string };
  /** All have soaked, and the policy lets them be finalized. */
  'end-soak': object;
  finalize: object;
  'begin-second-step': object;
}

export type ClusterAction =
  | ActionOf<ClusterActions>
  | { readonly do: 'end'; readonly outcome: RolloutOutcome };

/** An order that changed nothing is given again after this: it crossed with a report. */
export const sendAgainMs = 15_000;

export const paused = waitFor({
  kind: 'paused',
  reason: 'an operator paused it',
  remedy: 'resume',
});

export function memberWait({ spec }: Member, says: string, untilMs = Infinity): ClusterAction {
  const reason = `${spec.member} ${says}`;
  return waitFor({ kind: 'member', reason, remedy: 'see the member’s own status' }, untilMs);
}
