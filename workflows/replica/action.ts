/** The actions of a migration. next-action.ts chooses one, and actions.ts carries it out. */
import type { StepPhase } from '../../core/phases.ts';
import type { MigrationOutcome } from '../messages.ts';
import type { ActionOf } from '../shared/actions.ts';
import type { GateQuestion } from '../shared/gate-rules.ts';
import type { Acceptance } from './parts/decided.ts';
import type { Problem } from './parts/trouble.ts';

export interface ReplicaActions {
  /** Waits for a request, a report or the given time. */
  wait: { readonly waiting: Problem | null; readonly untilMs?: number };
  'wait-for-agent': { readonly waiting: Problem };
  /** An operator is recovering the replica. The record is read again at `untilMs`. */
  'wait-for-recovery': { readonly waiting: Problem; readonly untilMs: number };
  /** Finds out whether one agent answers for the machine, or two. */
  'roll-call': object;
  'read-record': object;
  /** Finds out whether the agent has been upgraded. */
  'read-release': object;
  preflight: object;
  'find-groups': object;
  /** Asks whether the node may be stopped now. */
  'check-stop': { readonly isRollback: boolean };
  /** Asks whether the node serves. */
  'read-node': object;
  /** Finds out whether an operator has adopted the storage, and so ended the migration. */
  'find-adoption': object;
  /** Finds out whether the local pause on the machine was lifted. */
  'read-local-pause': object;
  'read-freezes': object;
  /** Discards the last reading of the record, because a rescue has changed the record. */
  'forget-record': object;
  /** Repeats the start of a node that failed to start during the rollback. */
  'repeat-start': object;
  /** Drops a request to roll back that has not been written to the record yet. */
  'withdraw-rollback': object;
  /** Decides on a rollback, because the stopped node has waited too long for its rollout. */
  rescue: object;
  'request-lock': { readonly group: string; readonly isForAbsent?: true };
  'release-locks': object;
  /** Takes ownership of the replica, whose record then names this migration. */
  own: object;
  'change-direction': { readonly to: 'forward' | 'rollback' };
  /** Writes the loss that an operator has accepted into the record. */
  accept: { readonly acceptance: Acceptance };
  step: { readonly phase: StepPhase };
  /**
   * Probes the node in the soak. A slow probe is always due again at once, so this action also
   * carries the question for the finalize's gates.
   */
  probe: { readonly ask?: GateQuestion };
  /** Measures a disk that is nearly full, and trims the source if that is allowed. */
  'watch-space': object;
}

export type ReplicaAction =
  | ActionOf<ReplicaActions>
  | { readonly do: 'end'; readonly outcome: MigrationOutcome; readonly reason?: string };
