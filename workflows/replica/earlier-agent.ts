/**
 * An agent before the previous release lacks checks that today's steps rely on, so it begins
 * nothing (OPS-24). It still ends what keeps a node down, and rolls back.
 */
import { previousRelease } from '../../core/ids.ts';
import { isBeforeCutover } from '../../core/phases.ts';
import { isOlder } from '../../core/text/versions.ts';
import { waitFor } from '../shared/actions.ts';
import type { ReplicaAction } from './action.ts';
import type { LockRun } from './group-locks.ts';
import { isSoaking, modeOf, positionOf, type ReplicaState } from './state.ts';
import { askAgainMs } from './stop-rules.ts';

/** @param version from a ping. It has none before 0.16.0 */
export function noteRelease({ machine }: ReplicaState, version = ''): void {
  const { sinceMs = Date.now() } = machine.outdated ?? {};
  if (version === '' || isOlder(version, previousRelease))
    machine.outdated = { sinceMs, readMs: Date.now() };
  else delete machine.outdated;
}

export async function readRelease({ state, calls }: LockRun): Promise<void> {
  noteRelease(state, (await calls.askPatiently.ping()).version);
}

/** Replaces an action that the agent must not get by the wait for its upgrade. Pure. */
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
