/** The limit on the signals that a workflow sends at once. */
import { expect, test } from 'vitest';

import { inWorkflow } from './in-workflow.ts';
import { openFleet } from './open-fleet.ts';

const { Outbox } = await import('../../../workflows/shared/outbox.ts');
const { sleep } = await import('../boundaries/temporal-workflow.ts');

test('a workflow has at most 500 signals in flight', async () => {
  const beganMs = await inWorkflow(await openFleet(), 'fleet/prod', () => {
    const [outbox, startMs] = [new Outbox(), Date.now()];
    const send = async (): Promise<number> => {
      const atMs = Date.now() - startMs;
      await sleep(10);
      return atMs;
    };
    return Promise.all(Array.from({ length: 501 }, (_, n) => outbox.inTurn(`c${n}`, send)));
  });
  expect(beganMs.slice(-2)).toEqual([0, 10]);
});
