/**
 * Before a rollout puts a member at risk, it asks the control store for the holds that are kept for
 * it or its fleet (OPS-20), and for its freezes (OPS-21). A signal would not do, because the
 * cluster may wake before its fleet.
 */
import { condition, workflowInfo } from '@temporalio/workflow';

import { freezesFreshMs } from '../../core/migration/freezes.ts';
import { isInherited, type KeptHold } from '../../core/migration/holds.ts';
import { untilStored } from '../shared/audit-log.ts';
import { pollForLift } from '../shared/freezes.ts';
import { storeCalls } from '../shared/store-calls.ts';
import type { ClusterAction } from './action.ts';
import { noteFreezes, standingFreeze } from './parts/freezes.ts';
import { takeOrder, type ClusterLog } from './requests.ts';
import { memberNamed, rolloutOf, type ClusterState } from './state.ts';

/** Applies the hold as the original pause request, so that it counts once if both arrive. */
export function takeKeptHold(state: ClusterState, log: ClusterLog, hold: KeptHold): void {
  const { kind: _kind, ...request } = hold;
  // The resume may have lifted the fleet's hold since the store was read.
  if (isInherited(hold) && isResumePending(state)) return;
  takeOrder(state, log, { ...request, order: 'pause' });
}

function isResumePending({ log }: ClusterState): boolean {
  return log.lines.some(({ request }) => request?.name === 'resume');
}

export class HoldCheck {
  readonly #state: ClusterState;
  readonly #log: ClusterLog;
  #askedMs = -Infinity;
  #isAsking = false;

  constructor(state: ClusterState, log: ClusterLog) {
    this.#state = state;
    this.#log = log;
  }

  /** Whether the action has to wait for the store's answer, which raises `news`. */
  delays(action: ClusterAction): boolean {
    const need = needOf(this.#state, action);
    if (need === null) return false;
    // The time counts from the request, since that may have waited for a worker.
    if (Date.now() < this.#askedMs + freezesFreshMs) return false;
    // Outside the loop, so that restarting a stopped member does not wait for the store.
    if (!this.#isAsking) void this.#ask();
    return need === 'always' || this.#state.log.problem === null;
  }

  /** Runs until the workflow ends. */
  watchForLift(): Promise<never> {
    const state = this.#state;
    return pollForLift(
      () => state.waiting?.kind === 'frozen' && standingFreeze(state, Date.now()) !== undefined,
      async () => (this.#isAsking ? undefined : this.#ask()),
    );
  }

  async #ask(): Promise<void> {
    const state = this.#state;
    this.#isAsking = true;
    await condition(() => !isResumePending(state));
    const [askedMs, { resumes }] = [Date.now(), state.controls];
    const { workflowId: subject } = workflowInfo();
    const { coordinator: fleet } = state.fleet;
    const { cluster, rolloutId: id } = rolloutOf(state);
    const freezesOf = { clusters: [cluster, ...state.freezes.sharing] };
    const request = { subject, id, fleet, onlyHolds: true, freezesOf };
    const answer = await untilStored(state, () => storeCalls().recallRun(request));
    const { keptHolds = [], freezes = [] } = answer;
    noteFreezes(state, freezes);
    const isOvertaken = state.controls.resumes !== resumes || isResumePending(state);
    if (!isOvertaken) {
      for (const hold of keptHolds) takeKeptHold(state, this.#log, hold);
      this.#askedMs = askedMs;
    }
    this.#isAsking = false;
    state.news += 1;
  }
}

/**
 * A step forward needs the store for its audit line anyway. A rollback, and a finalize that was
 * decided already, continue without it.
 */
function needOf(state: ClusterState, action: ClusterAction): 'always' | 'if-it-answers' | null {
  if (action.do === 'begin' || action.do === 'permit' || action.do === 'end-soak') return 'always';
  if (action.do === 'transfer') return action.isRollback ? 'if-it-answers' : 'always';
  if (action.do === 'finalize') return 'if-it-answers';
  if (action.do !== 'roll-back') return null;
  const member = memberNamed(state, action.member);
  const stopsNode = member?.stage === 'soaking' && member.back?.sentMs == null;
  return stopsNode ? 'if-it-answers' : null;
}
