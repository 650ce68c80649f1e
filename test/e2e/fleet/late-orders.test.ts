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

/**
 * Without eager activities, each batch of orders passes the task queue, where a test can take it.
 */
const two = {
  names: ['a', 'b'],
  doomed: [],
  settings: { 'system.enableActivityEagerExecution': false },
};

describe.skipIf(missing('temporal'))('the orders of a fleet', () => {
  test('a fleet’s orders reach its clusters although the sending worker has died, and a cluster that is terminated meanwhile is not reported as failed', async () => {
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

  test('a fleet sends an order again only to the cluster that did not receive it', async () => {
    const fleet = await rollOut(two, haveMoved);
    const { workflowService, workflow } = fleet.temporal;
    const taskToken = await takeBatch(fleet);

    const result = { payloads: [defaultPayloadConverter.toPayload([true, null])] };
    await workflowService.respondActivityTaskCompleted({ namespace: 'default', taskToken, result });

    const batches = () => batchesOf(workflow.getHandle(fleetWorkflowId('f')));
    await expect.poll(batches).toContainEqual(['cluster/b']);
  });

  test('a cluster’s rollout ignores an order that was meant for an earlier rollout', async () => {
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
 * Polls like another control worker, and stops and resumes the fleet until it gets a batch of
 * orders.
 * @returns the batch's task token. None of its orders has been sent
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
