/** Keeps the machine informed of pause and rate limit: bulk work that runs there reads them. */
import { condition } from '@temporalio/workflow';

import { agentCalls } from '../shared/agent-calls.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import { failureOf } from '../shared/failures.ts';
import { keepSent } from '../shared/send-latest-value.ts';
import { bindingHolds } from './decisions.ts';
import { afterOtherComputer } from './second-agent.ts';
import type { ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/** After another computer took the call, it is repeated after this, doubled each time. */
const firstAgainMs = 500;
const longestAgainMs = 5 * 60_000;

/** Runs until the workflow ends, which does not wait for it. */
export function keepControlled(state: ReplicaState): void {
  keepSent({
    // Each new lease sends the settings again, because the machine may have an earlier migration's.
    value: () =>
      state.view === null || state.reversion
        ? null
        : `${state.view.lease}/${state.controls.version}`,
    send: () => send(state),
  });
}

async function send(state: ReplicaState): Promise<void> {
  const { host } = state.input;
  for (let againMs = firstAgainMs; ; againMs = Math.min(longestAgainMs, 2 * againMs)) {
    const { view } = state;
    const { bytesPerSecond, version } = state.controls;
    const heldBy = bindingHolds(state);
    const order = { lease: view?.lease ?? 0, version };
    try {
      await agentCalls(host).steer.setControl({
        ...addresseeOf(state),
        lastSeen: state.lastSeen,
        order,
        paused: heldBy.length > 0,
        heldBy,
        bytesPerSecond,
      });
      return;
    } catch (error) {
      const { kind } = failureOf(error);
      if (kind === 'other-computer') {
        afterOtherComputer(state);
        state.news += 1;
        await condition(() => state.machine.doubt === undefined, againMs);
      } else if (kind === 'agent-away') await untilOneIsBack([host]);
      // A machine that refuses it has another owner by now.
      else return;
    }
  }
}
