/** Sends the pause and the throttle to the machine, where running bulk work reads them. */
import { condition } from '@temporalio/workflow';

import { agentCalls } from '../shared/agent-calls.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import { failureOf } from '../shared/failures.ts';
import { keepSent } from '../shared/send-latest-value.ts';
import { bindingHolds } from './decisions.ts';
import { afterOtherComputer } from './second-agent.ts';
import type { ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/**
 * If another computer took the call, the call is repeated after this delay, which doubles each
 * time.
 */
const firstAgainMs = 500;
const longestAgainMs = 5 * 60_000;

/** Runs in the background until the workflow ends. The workflow does not wait for this function. */
export function keepControlled(state: ReplicaState): void {
  keepSent({
    // Send the settings again under each new lease, because the machine may still have an earlier
    // migration's settings.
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
      // If the machine refuses the call, the replica has another owner by now.
      else return;
    }
  }
}
