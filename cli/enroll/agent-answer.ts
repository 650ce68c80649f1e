/** Waits for a changed agent to answer through Temporal, as it must in a rollout (ENROLL-2). */
import { setTimeout as delay } from 'node:timers/promises';

import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';

const agentStartMs = 120_000;

/** One slow question may use up all of that time. */
const fewestAsks = 3;
const pauseMs = 500;

export interface AwaitedAgent {
  /** Waits some seconds for the agent. @throws if the control plane does not answer */
  readonly answers: () => Promise<boolean>;
  readonly isRunning: () => Promise<boolean>;
  readonly say: Log;
}

/** @returns null once the agent has answered, or else what is wrong with it */
export async function whyNoAnswer(
  { answers, isRunning, say }: AwaitedAgent,
  patienceMs: number = agentStartMs,
): Promise<string | null> {
  const untilMs = performance.now() + patienceMs;
  for (let asks = 1, told = ''; ; asks += 1) {
    const problem = await answers().then(
      (hasAnswered) => (hasAnswered ? null : 'does not answer through Temporal'),
      (error: unknown) => `could not be asked (${messageOf(error)})`,
    );
    if (problem === null) return null;
    if (!(await isRunning())) return 'has exited';
    if (asks >= fewestAsks && performance.now() >= untilMs) return problem;
    // An agent that is still starting often misses the first question.
    if (asks > 1 && problem !== told) {
      say(`waiting for its agent, which ${problem}`);
      told = problem;
    }
    await delay(pauseMs);
  }
}
