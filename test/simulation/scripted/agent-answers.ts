/** Lets the agent of `m1` answer as on a machine that the scripted fleet does not have. */
import { ApplicationFailure, CancelledFailure } from '@temporalio/common';

import type { ErrorCode } from '../../../core/errors.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../../core/ids.ts';
import { inputDigest } from '../../../schemas/input-digest.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import { Context } from '../boundaries/temporal-activity.ts';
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
      return task.run(async () => answer(async () => (await poll(task)) as Fields, count));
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

/** The work takes until the workflow cancels it. */
export function untilCancelled({ world }: ScriptedFleet): Answering {
  return async () => {
    const context = Context.current();
    for (; !context.cancellationSignal.aborted; context.heartbeat()) await world.sleep(5_000);
    throw new CancelledFailure('cancelled');
  };
}

/** Starts the migration of `c1/n1`, with more fields in its request. */
export function start(
  fleet: ScriptedFleet,
  request: object,
  policy: Partial<MigrationInput['policy']> = {},
): void {
  const input = fleet.inputOf('c1/n1', policy);
  const args = [{ input, inputDigest: inputDigest(input), notifies: true, ...request }];
  void fleet.server.start({ type: 'migrateReplica', workflowId: 'replica/c1/n1', args });
}
