/**
 * Repeats the start of a node that is down because its rollback could not start it (AVAIL-3). The
 * failure stays shown meanwhile, so that the rollout keeps waiting for an operator. Once somebody
 * has changed the node, the migration no longer starts it, but still probes the node when it
 * answers.
 */
import { addOverrides } from '../../core/migration/overrides.ts';
import { firstRepeatMs, nextRepeatMs } from '../../core/migration/rescue.ts';
import { isStartPhase } from '../../core/phases.ts';
import { lastingMs } from '../../core/view/waits.ts';
import type { Restart } from '../../schemas/checkpoint/kept-run.ts';
import { failureOf, filesAfterStart, hasFailedWith } from '../shared/failures.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { isPaused } from './decisions.ts';
import type { LockRun } from './group-locks.ts';
import { noteRefusedStep } from './local-pause.ts';
import { readNode } from './node-checks.ts';
import { noteBeginning, noteEnd } from './parts/steps.ts';
import { noteRestarted, planRestart } from './parts/trouble.ts';
import { afterStep } from './results.ts';
import { phaseOf, type ReplicaState } from './state.ts';
import { nextStepRequest } from './step-request.ts';

/**
 * Schedules the first repeated start, if this error has stopped the migration and allows a
 * repetition.
 */
export function noteFailedStart(state: ReplicaState, error: unknown): void {
  const files = filesAfterStart(error);
  if (files === null || state.trouble.problem === null) return;
  planRestart(state, { files, pauseMs: firstRepeatMs, atMs: Date.now() + firstRepeatMs });
}

export async function repeatStart(run: LockRun): Promise<void> {
  const { state } = run;
  const { restart } = state.trouble;
  if (restart === undefined) return;
  let isUp = false;
  try {
    const { absence, raft } = await readNode(run, { withPeers: true });
    isUp = raft !== null || absence === 'sealed';
    noteDoubt(state, restart, !isUp && absence !== 'no-process');
    const isDue = isUp || (absence === 'no-process' && !restart.isGivenUp);
    if (isDue && !isPaused(state) && state.controls.localPause === undefined)
      await startAndProbe(run, restart, isUp);
  } catch (error) {
    const files = filesAfterStart(error);
    // The failure of the start stays the reason for the wait.
    const isTouched = hasFailedWith(error, ['start.not-repeated']);
    if (noteRefusedStep(state, error)) return;
    if (files !== null) restart.files = isUp ? restart.files : files;
    else if (isTouched) restart.isGivenUp = true;
    else if (failureOf(error).kind !== 'agent-away') {
      planRestart(state, undefined);
      if (!isTouched) throw error;
    }
  } finally {
    restart.pauseMs = nextRepeatMs(restart.pauseMs);
    restart.atMs = Date.now() + restart.pauseMs;
  }
}

/** Gives up the automatic start if the agent cannot rule out a running process for too long. */
function noteDoubt(state: ReplicaState, restart: Restart, mayHaveProcess: boolean): void {
  if (!mayHaveProcess) delete restart.inDoubtSinceMs;
  else if (Date.now() >= (restart.inDoubtSinceMs ??= Date.now()) + lastingMs)
    restart.isGivenUp = true;
}

/**
 * Starts and probes the node. A request that ends the wait stops the loop after the current step.
 */
async function startAndProbe(
  { state, calls }: LockRun,
  restart: Restart,
  isUp: boolean,
): Promise<void> {
  const { problem } = state.trouble;
  for (let isFirst = true; state.trouble.restart === restart; isFirst = false) {
    const phase = phaseOf(state);
    const isProbe = phase === 'probe' || phase === 'probe-back';
    if (!isStartPhase(phase) || !(isFirst || isProbe)) {
      if (state.trouble.problem === problem) noteRestarted(state);
      planRestart(state, undefined);
      return;
    }
    const request = {
      ...nextStepRequest(state),
      site: addOverrides(state.controls),
      ...signedOf(state),
    };
    noteBeginning(state, phase, Date.now());
    try {
      // The start is tried only once, because a retry would see the files that the first attempt
      // changed, and would be refused.
      const answer = await (isFirst && !isUp
        ? calls.once[phase]({ ...request, startsAgain: true, onlyIfFiles: restart.files })
        : calls.step(phase)(request));
      afterStep(state, answer, Date.now());
    } finally {
      noteEnd(state, { phase, outcome: null }, Date.now());
    }
  }
}
