/**
 * An agent that is older than the previous release lacks checks that the current steps rely on, so
 * it may begin no new work (OPS-24). Such an agent may still finish the steps that keep a node
 * down, and may roll back.
 */
import { previousRelease } from '../../core/ids.ts';
import { isBeforeCutover } from '../../core/phases.ts';
import { isOlder } from '../../core/text/versions.ts';
import { waitFor } from '../shared/actions.ts';
import type { ReplicaAction } from './action.ts';
import type { LockRun } from './group-locks.ts';
import { isSoaking, modeOf, positionOf, type ReplicaState } from './state.ts';
import { askAgainMs } from './stop-rules.ts';

/** @param version the agent's version from a ping. Agents before 0.16.0 report no version */
export function noteRelease({ machine }: ReplicaState, version = ''): void {
  const { sinceMs = Date.now() } = machine.outdated ?? {};
  if (version === '' || isOlder(version, previousRelease))
    machine.outdated = { sinceMs, readMs: Date.now() };
  else delete machine.outdated;
}

export async function readRelease({ state, calls }: LockRun): Promise<void> {
  noteRelease(state, (await calls.askPatiently.ping()).version);
}

/**
 * Replaces an action that an outdated agent must not run with a wait for the agent's upgrade. Pure.
 */
export function unlessOutdated(
  state: ReplicaState,
  action: ReplicaAction,
  nowMs: number,
): ReplicaAction {
  const { outdated } = state.machine;
  if (outdated === undefined || !beginsAnything(state, action)) return action;
  const againMs = askAgainMs(outdated.readMs, outdated.sinceMs);
  if (nowMs >= againMs) return { do: 'read-release' };
  const reason = `the agent of machine ${state.input.host} is older than ${previousRelease}, and must be upgraded`;
  const remedy = `upgrade it to ${previousRelease} or later; the migration then continues`;
  return waitFor({ kind: 'upgrade', reason, remedy }, againMs);
}

function beginsAnything(state: ReplicaState, action: ReplicaAction): boolean {
  const { view } = state;
  if (action.do !== 'step' || view === null) return action.do === 'preflight';
  if (action.phase === 'finalize') return isSoaking(state);
  return modeOf(state) === 'live' && !view.rollingBack && isBeforeCutover(positionOf(view));
}
