/** Every later release must continue the runs of a stored checkpoint version (OPS-24). */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import { checkpointSchema, type Checkpoint } from '../../../schemas/checkpoint/checkpoint.ts';
import { minuteMs, openFleet } from './open-fleet.ts';

/** By workflow id. The fleet waits for its finalize, and `ann` has paused it and its member n1. */
const golden = JSON.parse(readFileSync('test/golden/checkpoints-1.json', 'utf8')) as Record<
  string,
  Checkpoint
>;

test('a stored checkpoint of version 1 parses without loss, for each kind of workflow [OPS-24]', () => {
  const all = Object.values(golden);
  expect(all.map((one) => checkpointSchema.parse(one))).toEqual(all);
  expect(new Set(all.map(({ kind }) => kind))).toEqual(
    new Set(checkpointSchema.options.map(({ shape }) => shape.kind.value)),
  );
});

test('a paused fleet continues from stored checkpoints of version 1, and can be finalized [OPS-24]', async () => {
  const fleet = await openFleet();
  const run = fleet.rollOut('fleet');
  await fleet.waits(run, 'finalize');
  fleet.control.empty();
  for (const id of fleet.server.runningIds())
    fleet.server.runOf(id)?.close({ as: 'continued', args: [golden[id]] });
  await fleet.pass(minuteMs);
  expect(fleet.status(run)?.accounts?.[0]?.holds).toMatchObject([{ by: 'ann' }]);
  expect(fleet.status('replica/c1/n1')).toMatchObject({ paused: true, bytesPerSecond: 5_000 });
  // The checkpoints remember the ids that the simulated server generates.
  const ann = { by: 'ann', operationId: 'new' };
  for (const name of [run, 'replica/c1/n1']) await fleet.request(name, 'resume', ann);
  await fleet.request(run, 'complete', { operationId: 'last' });
  expect(await fleet.ends(run)).toBe('finalized');
});
