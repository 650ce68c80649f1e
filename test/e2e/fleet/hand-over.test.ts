import { expect, test } from 'vitest';

import { fleetWorkflowId } from '../../../core/ids.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, statusOf } from '../support/eventually.ts';
import { batchesOf, failing, haveFailed, haveMoved, rollOut, until } from './small-fleet.ts';

test.skipIf(missing('temporal'))(
  'a fleet that continues as new knows why its clusters failed without asking them, and they go on',
  async () => {
    const settings = { 'limit.historyCount.suggestContinueAsNew': 180 };
    const fleet = await rollOut({ ...failing, settings }, haveFailed);
    const { client, temporal } = fleet;
    const { clusters: failed } = await statusOf(client, 'f');

    const newest = temporal.workflow.getHandle(fleetWorkflowId('f'));
    const { runId } = await newest.describe();
    await eventually('the next run', async () => {
      // It fills the history, and is nothing that a cluster hears of.
      await client.allow('f', ['low-space']);
      return (await newest.describe()).runId !== runId;
    });
    const { clusters } = await statusOf(client, 'f');
    expect(clusters.map(({ reason }) => reason)).toEqual(failed.map(({ reason }) => reason));
    expect(await batchesOf(newest)).toEqual([]);

    await fleet.mend();
    await client.resume('f');
    await until(fleet, haveMoved);
  },
);
