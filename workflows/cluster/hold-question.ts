/**
 * Before a rollout puts a member at risk, it asks the control store for the holds that are queued
 * for the rollout or its fleet (OPS-20), and for its freezes (OPS-21). A signal would not be
 * enough, because the cluster may wake before its fleet.
 */
import type { HeldAction } from '../../core/migration/hold-table.ts';
import { standingFreezes, type HoldQuestion } from '../shared/hold-check.ts';
import type { ClusterAction } from './action.ts';
import { takeDecisions } from './decisions.ts';
import { finalizeOf } from './held.ts';
import { memberNamed, rolloutOf, type ClusterState } from './state.ts';

export function holdQuestion(state: ClusterState): HoldQuestion {
  return {
    request: () => {
      const { cluster, rolloutId: id } = rolloutOf(state);
      const freezesOf = { clusters: [cluster, ...state.checks.sharing] };
      return { id, fleet: state.fleet.coordinator, freezesOf };
    },
    isFrozen: () =>
      state.waiting?.kind === 'frozen' && standingFreezes(state, Date.now()).length > 0,
    take: (decisions) => takeDecisions(state, decisions),
  };
}

/**
 * Maps the action to its entry in the table of holds; null if the action puts no member at risk.
 */
export function heldActionOf(state: ClusterState, action: ClusterAction): HeldAction | null {
  // Asking a gate may have side effects, so a hold must delay that too.
  if (action.do === 'begin' || 'ask' in action) return 'begin';
  // Even the cutover of a stopped member waits for the store, which must record its audit line.
  if (action.do === 'permit') return action.proof === null ? 'begin' : 'cut-over-live';
  if (action.do === 'end-soak') return 'auto-finalize';
  if (action.do === 'transfer') return action.isRollback ? 'rollback' : 'transfer';
  if (action.do === 'finalize') return finalizeOf(state);
  if (action.do !== 'roll-back') return null;
  const member = memberNamed(state, action.member);
  return member?.stage === 'soaking' && member.back?.sentMs == null ? 'rollback' : null;
}
