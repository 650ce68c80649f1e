/**
 * Tells the agent of a stopped node that its workflow is still there, and whether the node is meant
 * to stay down. Without these calls the agent starts the node (AVAIL-6).
 */
import { condition } from '@temporalio/workflow';

import { defaultRescueSeconds } from '../../core/migration/rescue.ts';
import { isInTransition } from '../../core/phases.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import { modeOf, phaseOf, type ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/** Several calls in a row must be lost before the agent acts. */
const callsPerPeriod = 4;

/** Runs until the workflow ends, which does not wait for it. */
export async function keepAlive(state: ReplicaState): Promise<void> {
  const { host, policy } = state.input;
  if (!hasRescue(state)) return;
  const everyMs = ((policy.rescueAfterSeconds ?? defaultRescueSeconds) * 1000) / callsPerPeriod;
  for (;;) {
    await condition(() => mayBeRescued(state));
    const holds = isMeantToWait(state);
    if (!(await tellAgent(state))) await untilOneIsBack([host]);
    // A hold is repeated too, because a machine that is reverted forgets it.
    await condition(() => isMeantToWait(state) !== holds, everyMs);
  }
}

function hasRescue({ input, rescues }: ReplicaState): boolean {
  return rescues === true || input.policy.rescueAfterSeconds !== undefined;
}

/** A machine that went back in time may be in any phase. */
export function mayBeRescued(state: ReplicaState): boolean {
  if (!hasRescue(state) || modeOf(state) === 'live') return false;
  return isInTransition(phaseOf(state)) || state.reversion !== undefined;
}

/** Whether an operator has asked for the wait (AVAIL-5), or has to decide how it ends. */
function isMeantToWait(state: ReplicaState): boolean {
  const { paused, problem, reversion, abandon, waiting, rollout } = state;
  if (paused || problem !== null || reversion !== undefined || abandon !== null) return true;
  if (waiting?.kind !== 'approval') return false;
  return rollout.coordinator === null || state.holdsForWindow === true;
}

/** @returns whether the agent has answered */
export async function tellAgent(state: ReplicaState): Promise<boolean> {
  const { host, migrationId } = state.input;
  const terms = { holds: isMeantToWait(state), ...(state.rescues && { rescues: true }) };
  const request = { ...addresseeOf(state), migrationId, ...terms };
  return agentCalls(host)
    .ask.keepAlive(request)
    .then(
      () => true,
      () => false,
    );
}
