/**
 * Tells the agent of a stopped node that the migration's workflow still runs, and whether the node
 * is meant to stay down. Without these calls the agent starts the node (AVAIL-6).
 */
import { condition } from '@temporalio/workflow';

import type { KeepAliveAnswer } from '../../activities/contract.ts';
import { defaultRescueSeconds } from '../../core/migration/rescue.ts';
import { isInTransition } from '../../core/phases.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import { isPaused } from './decisions.ts';
import { noteLocalPause } from './parts/controls.ts';
import { modeOf, phaseOf, type ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/**
 * The number of keep-alives in each rescue period. Several calls in a row must be lost before the
 * agent starts the node.
 */
const callsPerPeriod = 4;
/** A lost call is repeated after this delay, which doubles with each further lost call. */
const firstAgainMs = 1_000;
const lastCalls = 3;

/** Runs in the background until the workflow ends. The workflow does not wait for this function. */
export async function keepAlive(state: ReplicaState): Promise<void> {
  const { host, policy } = state.input;
  if (!hasRescue(state)) return;
  const everyMs = ((policy.rescueAfterSeconds ?? defaultRescueSeconds) * 1000) / callsPerPeriod;
  for (let lost = 0; ;) {
    await condition(() => mayBeRescued(state));
    const holds = isMeantToWait(state);
    const { step } = state.machine;
    lost = (await tellAgent(state)) ? 0 : lost + 1;
    if (lost > 0) await untilOneIsBack([host]);
    const againMs = lost > 0 ? firstAgainMs * 2 ** (lost - 1) : Infinity;
    // Each step clears the machine's note that the node is meant to stay down. If the wait
    // continues after a step, such as a repeated start or a recorded decision, the note is sent
    // again.
    const isOutdated = (): boolean =>
      isMeantToWait(state) !== holds || (holds && state.machine.step !== step);
    // The call is repeated even while the node is meant to stay down, because a reverted machine
    // forgets the note.
    await condition(isOutdated, Math.min(everyMs, againMs));
  }
}

function hasRescue({ input, rescue }: ReplicaState): boolean {
  const { isDefault: rescues } = rescue;
  return rescues || input.policy.rescueAfterSeconds !== undefined;
}

/** Whether the agent may restart the node by itself. A reverted machine may be in any phase. */
export function mayBeRescued(state: ReplicaState): boolean {
  if (!hasRescue(state) || modeOf(state) === 'live') return false;
  return isInTransition(phaseOf(state)) || state.reversion !== undefined;
}

/**
 * Whether the node is meant to stay down, because an operator has requested the wait (AVAIL-5) or
 * has to decide how the wait ends.
 */
export function isMeantToWait(state: ReplicaState): boolean {
  const { reversion, waiting, rollout } = state;
  const paused = isPaused(state);
  const { problem } = state.trouble;
  const { abandon } = state.decided;
  if (paused || problem !== null || reversion !== undefined || abandon !== null) return true;
  if (waiting?.kind !== 'approval') return false;
  return rollout.coordinator === null || state.rescue.holdsForWindow;
}

/** @returns whether the agent has answered */
export async function tellAgent(state: ReplicaState): Promise<boolean> {
  const { input, view, machine } = state;
  const { host, migrationId } = input;
  const terms = { holds: isMeantToWait(state), ...(state.rescue.isDefault && { rescues: true }) };
  const token = view && { lease: view.lease, step: machine.step };
  const request = { ...addresseeOf(state), migrationId, ...terms, ...token };
  return agentCalls(host)
    .ask.keepAlive(request)
    .then(
      (answer) => {
        if (answer && token) takeAnswer(state, answer, token.lease);
        return true;
      },
      () => false,
    );
}

/** Applies a local pause or a rescue, which a waiting workflow would not notice otherwise. */
function takeAnswer(state: ReplicaState, answer: KeepAliveAnswer, lease: number): void {
  const isPauseNew = answer.localPause !== undefined && state.controls.localPause === undefined;
  if (isPauseNew) noteLocalPause(state, answer);
  if (answer.isTaken) state.machine.lostLease = lease;
  if (isPauseNew || answer.isTaken) state.news += 1;
}

/**
 * Sends the last keep-alive after an abandon. The call is retried unless the agent is known to be
 * down.
 */
export async function tellOfAbandon(state: ReplicaState): Promise<void> {
  const calls = state.machine.away === null ? lastCalls : 1;
  for (let call = 0; call < calls; call += 1) if (await tellAgent(state)) return;
}
