/** The account that a migration gives of itself, for its situation (core/situation/). Pure. */
import { hasStoppedNode } from '../../core/migration/step-facts.ts';
import { isNodeDown, isNodeStopped, mayServe } from '../../core/phases.ts';
import type { Account } from '../../core/situation/answers.ts';
import { decidedOf } from '../shared/decisions.ts';
import { bindingHolds, isPaused } from './decisions.ts';
import { modeOf, phaseOf, type ReplicaState } from './state.ts';

export function replicaAccount(state: ReplicaState): Account {
  const { input, rollout, startedMs } = state;
  const { abandon } = state.decided;
  const { restart, problem } = state.trouble;
  const paused = isPaused(state);
  const [mode, phase] = [modeOf(state), phaseOf(state)];
  const hasFailed = problem !== null || abandon !== null;
  // A fence keeps a node down. Without a fence, somebody may start or stop the node between steps,
  // so the machine must be asked whether the node is down.
  const mayBeUnstopped = state.view?.rollingBack && !hasStoppedNode(state.steps.results);
  const isUnfenced =
    isNodeStopped(mode, phase) &&
    (mayServe(mode, phase) || phase === 'start-back' || mayBeUnstopped === true);
  // Another wait hides a local pause, so the status reads the local pause from the machine.
  const hidesPause = state.controls.localPause !== undefined && (hasFailed || paused);
  const isInDoubt = abandon !== null || hidesPause || ((hasFailed || paused) && isUnfenced);
  return {
    subject: state.subject,
    ...(rollout.coordinator !== null && { parent: rollout.coordinator }),
    holds: bindingHolds(state),
    ...decidedOf(state),
    ...(abandon && { abandon }),
    ...(hasFailed && { hasFailed }),
    startedMs,
    isDown: restart !== undefined || isNodeDown(mode, phase),
    ...(isInDoubt && { ask: input.host }),
    ...(restart &&
      !paused &&
      !state.controls.localPause && { start: restart.isGivenUp ? 'given-up' : 'repeated' }),
  };
}
