import { defaultPayloadConverter } from '@temporalio/common';
import { describe, expect, test } from 'vitest';

import type { Notice } from '../../../activities/contract.ts';
import { clusterWorkflowId, controlTaskQueue, fleetWorkflowId } from '../../../core/ids.ts';
import type { FleetStatus } from '../../../workflows/messages.ts';
import { missing } from '../../setup/toolchain.ts';
import type { SimulatedFleet } from '../../soak/fleet/simulated-fleet.ts';
import { eventually, statusOf } from '../support/eventually.ts';
import { batchesOf, callsOf, haveMoved, rollOut, until } from './small-fleet.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';

/** Without eager activities every batch passes the task queue, where a test can take it. */
const two = {
  names: ['a', 'b'],
  doomed: [],
  settings: { 'system.enableActivityEagerExecution': false },
};

describe.skipIf(missing('temporal'))('the orders of a fleet', () => {
  test('arrive though their worker has died, and a cluster that is lost meanwhile has not failed', async () => {
    const fleet = await rollOut(two, haveMoved);
    const { client, temporal } = fleet;
    const run = temporal.workflow.getHandle(fleetWorkflowId('f'));
    const lost = temporal.workflow.getHandle(clusterWorkflowId('a'));
    await takeBatch(fleet);

    // The batch may be that of a resume, after which no stop stands.
    if ((await statusOf(client, 'f')).stage === 'stopped') await resumeAsAdvised(client, 'f');
    await until(fleet, ({ stage }) => stage !== 'stopped');
    await lost.terminate();

    await eventually('it runs again', async () => (await lost.describe()).closeTime === undefined);
    await until(fleet, goOn);
    await client.stop('f', 'a drill');
    await until(fleet, arePaused);
    expect((await batchesOf(run)).at(0)).toEqual(['cluster/a', 'cluster/b']);
    const notices = await callsOf<Notice>(run, 'notify');
    expect(notices.filter(({ kind }) => kind === 'failed')).toEqual([]);
  });

  test('are sent again to the cluster that was not reached, and to no other', async () => {
    const fleet = await rollOut(two, haveMoved);
    const { workflowService, workflow } = fleet.temporal;
    const taskToken = await takeBatch(fleet);

    const result = { payloads: [defaultPayloadConverter.toPayload([true, null])] };
    await workflowService.respondActivityTaskCompleted({ namespace: 'default', taskToken, result });

    const batches = () => batchesOf(workflow.getHandle(fleetWorkflowId('f')));
    await expect.poll(batches).toContainEqual(['cluster/b']);
  });

  test('are ignored by another rollout of the cluster', async () => {
    const fleet = await rollOut({ names: ['a'], doomed: [] }, haveMoved);
    const cluster = fleet.temporal.workflow.getHandle(clusterWorkflowId('a'));
    const ofEarlier = { rolloutId: 'earlier', operationId: 'late', by: 'fleet/earlier' };

    await cluster.signal('clusterOrder', { ...ofEarlier, order: 'abandon', reason: 'late' });
    await fleet.client.finalize('f');

    expect(await cluster.result()).toMatchObject({ outcome: 'finalized' });
  });
});

const allWaitFor = (kind: string) => (status: FleetStatus) =>
  status.clusters.filter(({ waiting }) => waiting?.kind === kind).length === two.names.length;
const arePaused = allWaitFor('paused');
const goOn = allWaitFor('finalize');

/**
 * Polls as one more control worker, and has the fleet stopped and resumed until it gets a batch.
 * @returns its task token; nothing of it has been sent
 */
async function takeBatch({ client, temporal }: SimulatedFleet): Promise<Uint8Array> {
  const { connection, workflowService } = temporal;
  const request = { namespace: 'default', taskQueue: { name: controlTaskQueue } };
  let token: Uint8Array = new Uint8Array();
  const poll = async () => {
    while (token.length === 0) {
      const task = await connection.withDeadline(Date.now() + 70_000, () =>
        workflowService.pollActivityTaskQueue(request),
      );
      token = task.taskToken;
    }
  };
  const steer = async () => {
    for (let isStop = true; token.length === 0; isStop = !isStop) {
      await (isStop ? client.stop('f', 'a drill') : resumeAsAdvised(client, 'f'));
      const hasArrived = isStop ? arePaused : goOn;
      await eventually('the order is sent or taken', async () => {
        return hasArrived(await statusOf(client, 'f')) || token.length > 0;
      });
    }
  };
  await Promise.all([poll(), steer()]);
  return token;
}
