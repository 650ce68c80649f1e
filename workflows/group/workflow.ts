/**
 * The lock of a Raft group. Each requester is answered by signal, now and whenever the answer
 * changes. Nothing depends on this run, because any requester restarts the workflow, and the
 * holders periodically report that they hold the lock.
 */
import { continueAsNew, setHandler, workflowInfo } from '@temporalio/workflow';

import { contractVersion, replicaText } from '../../core/ids.ts';
import { isInTransition } from '../../core/phases.ts';
import { whyNotServing } from '../../core/raft/stop-verdict.ts';
import { resumeOrphansCommand } from '../../core/view/waits.ts';
import type { LockCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import {
  acquireLeaseSignal,
  holderLeftSignal,
  leaseAnswerSignal,
  leaseStatusQuery,
  releaseLeaseSignal,
  type GroupLeaseRequest,
  type LeaseRequest,
} from '../messages.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { isCheckpoint, keepMarked } from '../shared/checkpoint.ts';
import { onSignal, serveSignals } from '../shared/inbox.ts';
import { signalTo } from '../shared/outbox.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { checkpointOf, stateFrom } from './checkpoint.ts';
import {
  grant,
  GroupState,
  nextAction,
  takeDeparture,
  takeRejoining,
  takeRelease,
  takeRequest,
  type GroupAction,
  type Holder,
} from './next-action.ts';

/**
 * The holders are checked when another migration requests the lock, and again after this delay. The
 * delay doubles each time.
 */
const firstCheckMs = 15_000;

/**
 * The longest delay between checks. Each check signals the holder, which makes about a hundred
 * signals in a day of copying.
 */
const longestCheckMs = 15 * 60_000;

/** A member that has not rejoined is checked after a delay that grows by this step. */
const rejoinCheckStepMs = 500;
const longestRejoinCheckMs = 60_000;

/**
 * A member that has not rejoined after this time loses the lock, because it may have left the
 * group. The next migration's own check then decides.
 */
const longestRejoinMs = 24 * 60 * 60_000;

export async function groupLease(argument: GroupLeaseRequest | LockCheckpoint): Promise<void> {
  const state = isCheckpoint(argument)
    ? stateFrom(argument, Date.now())
    : new GroupState(argument, Date.now());
  setHandler(leaseStatusQuery, () => {
    const { holders, queue, reason } = state;
    return { holders, queue, reason };
  });
  serveSignals(state, [
    onSignal(acquireLeaseSignal, (asked) => {
      if (asked.isRejoining !== true) takeRequest(state, asked);
      else takeRejoining(state, asked, Date.now());
    }),
    onSignal(releaseLeaseSignal, (released) => takeRelease(state, released, Date.now())),
    onSignal(holderLeftSignal, ({ holder }) => takeDeparture(state, holder)),
  ]);
  keepMarked(argument, () => checkpointOf(state));
  for (;;) {
    const action = nextAction(state, Date.now());
    if (action.do === 'end') return;
    if (workflowInfo().continueAsNewSuggested)
      await continueAsNew<typeof groupLease>(checkpointOf(state));
    await carryOut(state, action);
  }
}

async function carryOut(
  state: GroupState,
  action: Exclude<GroupAction, { readonly do: 'end' }>,
): Promise<void> {
  if (action.do === 'wait') await untilNews(state, action.untilMs);
  else if (action.do === 'check-holders') await checkHolders(state);
  else if (action.do === 'grant') {
    grant(state, action.request, Date.now());
    await answer(state, action.request, { granted: true, reason: '' });
  } else {
    const { request, reason } = action;
    const { requestId } = request;
    const others = state.answered.filter((one) => one.requestId !== requestId);
    state.answered = [...others, { requestId, reason }];
    // A requester that is gone was terminated while it waited, so it has not begun anything.
    const isThere = await answer(state, request, { granted: false, reason });
    if (!isThere) takeRelease(state, request, Date.now());
  }
}

async function checkHolders(state: GroupState): Promise<void> {
  const seen = state.news;
  const reasons: string[] = [];
  for (const holder of state.holders) {
    const reason = await (holder.isRejoining ? whyRejoining(holder) : whyHeld(state, holder));
    if (reason !== null) reasons.push(reason);
    else if (holder.isRejoining) takeRelease(state, holder, Date.now());
    else state.holders = state.holders.filter((one) => one !== holder);
  }
  const nowMs = Date.now();
  if (nowMs < state.sureAtMs) {
    const until = new Date(state.sureAtMs).toISOString();
    reasons.push(
      `the lock’s workflow was lost, and waits until ${until} for its holders to report`,
    );
  }
  state.reason = reasons.join('; ');
  if (state.news !== seen) return;
  const afterMs = state.holders.some(({ isRejoining }) => isRejoining)
    ? Math.min(longestRejoinCheckMs, state.check.afterMs + rejoinCheckStepMs)
    : Math.min(longestCheckMs, Math.max(firstCheckMs, 2 * state.check.afterMs));
  state.check = { atMs: nowMs + afterMs, afterMs };
}

/** Why a rejoining member keeps the lock. Null once the member serves in its group again. */
async function whyRejoining({ host, agentId, replica, sinceMs }: Holder): Promise<string | null> {
  if (Date.now() >= sinceMs + longestRejoinMs) return null;
  const why = await agentCalls(host)
    .ask.readMember({ contractVersion, agentId, replica })
    .then(
      (member) => (member.hasAdapter === false ? null : whyNotServing(member)),
      () => `machine ${host} does not answer`,
    );
  return why && `${replicaText(replica)} was restarted and does not serve yet: ${why}`;
}

/**
 * Why a holder keeps the lock. Null if the holder's workflow is gone and nothing is at risk on its
 * machine.
 */
async function whyHeld(state: GroupState, holder: Holder): Promise<string | null> {
  const name = replicaText(holder.replica);
  if (await answer(state, holder, { granted: true, reason: '' }))
    return `${name} is being migrated`;
  if (state.departed.includes(holder.requestId)) return null;
  const { host, agentId, replica } = holder;
  const gone = `${name}, whose workflow is gone,`;
  try {
    const view = await agentCalls(host).ask.readBinding({ contractVersion, agentId, replica });
    if (view === null || view.migrationId === null || !isInTransition(view.phase)) return null;
    const command = resumeOrphansCommand(replica.cluster, [{ ...replica, host }]);
    return `${gone} is in transition, in phase ${view.phase ?? ''}: resume it with "${command}"`;
  } catch {
    return `${gone} cannot be checked, because machine ${host} does not answer`;
  }
}

/**
 * Signals to the requester whether it gets the lock.
 * @returns false when no workflow runs under the requester's id
 */
function answer(
  { group }: GroupState,
  { holder, requestId }: LeaseRequest,
  given: { readonly granted: boolean; readonly reason: string },
): Promise<boolean> {
  return signalTo(holder, leaseAnswerSignal, { group, requestId, ...given });
}
