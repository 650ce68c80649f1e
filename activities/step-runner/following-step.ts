/**
 * Lets a quick step share the activity of the step before it, because a round trip through Temporal
 * takes longer than the step, and the node is down. The second step has its own number, fencing
 * token, journal lines and result. If that step fails or a pause is stored, the workflow requests
 * it like any other step.
 */
import { phases, type StepPhase } from '../../core/phases.ts';
import { readControl } from '../../storage/binding/record/control-file.ts';
import { recordStore, type AgentContext, type Attempt } from '../agent-context.ts';
import type { StepAnswer, StepRequest } from '../contract.ts';
import { loggedStep } from './step-runner.ts';

interface Call {
  readonly phase: StepPhase;
  readonly request: StepRequest;
  readonly attempt: Attempt;
}

export async function stepAndFollower(context: AgentContext, call: Call): Promise<StepAnswer> {
  const { request, attempt } = call;
  const answer = await loggedStep(context, call);
  const { outcome, next } = answer.result;
  if (!request.mayContinue || outcome !== 'done' || !('follows' in phases[next])) return answer;
  const step = request.step + 1;
  const beganMs = context.now().getTime();
  try {
    const { paused } = await readControl(context.files, recordStore(context, request).directory);
    if (!paused && !attempt.signal.aborted) {
      const follower = { phase: next as StepPhase, request: requestAfter(call), attempt };
      const { result, view } = await loggedStep(context, follower);
      const tookMs = Math.max(0, context.now().getTime() - beganMs);
      return { result: answer.result, view, follower: { result, tookMs } };
    }
  } catch {
    // The error is already logged. The second step is repeated in its own activity, which has
    // retries.
  }
  // This attempt or an earlier one may have used the second step's number.
  return { ...answer, view: { ...answer.view, step: Math.max(step, answer.view.step) } };
}

/** Builds the second step's request, without the first step's approval, overrides or order. */
function requestAfter({ phase, request }: Call): StepRequest {
  const { contractVersion, agentId, computer, replica, migrationId, lease, step } = request;
  return {
    contractVersion,
    agentId,
    ...(computer !== undefined && { computer }),
    replica,
    migrationId,
    lease,
    step: step + 1,
    ...(phase === 'validate' && { followsValidation: true }),
  };
}
