/** Lets the agent of `m1` answer as on a machine that the scripted fleet does not have. */
import { ApplicationFailure } from '@temporalio/common';

import type { ErrorCode } from '../../../core/errors.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../../core/ids.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

type Fields = Readonly<Record<string, unknown>>;

/** @param real makes the call @param count the number of earlier calls */
type Answering = (real: () => Promise<Fields>, count: number) => unknown;

/** @returns the requests of these activities from now on */
export function answering(
  { server }: ScriptedFleet,
  activities: string | RegExp,
  answer: Answering = (real) => real(),
): Fields[] {
  const { pollers } = server.activities;
  const requests: Fields[] = [];
  for (const queue of [hostTaskQueue('m1'), hostControlTaskQueue('m1')]) {
    const poll = pollers.get(queue) ?? (() => null);
    pollers.set(queue, (task) => {
      const { name, request } = task;
      if (typeof activities === 'string' ? name !== activities : !activities.test(name))
        return poll(task);
      const count = requests.push({ activity: name, ...(request as Fields) }) - 1;
      return Promise.resolve().then(() => answer(async () => (await poll(task)) as Fields, count));
    });
  }
  return requests;
}

export function adding(fields: Fields): Answering {
  return async (real) => ({ ...(await real()), ...fields });
}

export function refusal(code: ErrorCode, ...details: readonly unknown[]): Promise<never> {
  return Promise.reject(
    ApplicationFailure.nonRetryable(`the agent says ${code}`, code, ...details),
  );
}

export function refusingOnce(code: ErrorCode, ...details: readonly unknown[]): Answering {
  return (real, count) => (count === 0 ? refusal(code, ...details) : real());
}
