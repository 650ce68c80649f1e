/** How a group's lock and the read-only workflows interpret a machine's answers. */
import { ApplicationFailure } from '@temporalio/common';
import { describe, expect, test } from 'vitest';

import type { PingAnswer } from '../../../activities/contract.ts';
import type { Holder } from '../../../workflows/group/next-action.ts';
import type { LeaseRequest, LeaseStatus } from '../../../workflows/messages.ts';
import type { Asked } from '../../../workflows/questions/read-machines.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const { hostControlTaskQueue } = await import('../../../core/ids.ts');
const { checkpointOf } = await import('../../../workflows/group/checkpoint.ts');
const { GroupState } = await import('../../../workflows/group/next-action.ts');

const placed = { replica: { cluster: 'c1', member: 'n1' }, host: 'm1' };

/** Changes these answers of the agent of `m1`, to states that take a whole migration to reach. */
function alter(fleet: ScriptedFleet, changes: Readonly<Record<string, object | Error>>): void {
  const { pollers } = fleet.server.activities;
  const queue = hostControlTaskQueue('m1');
  const poll = pollers.get(queue);
  pollers.set(queue, (task) => {
    const change = changes[task.name];
    if (change instanceof Error) return Promise.reject(change);
    const answer = poll?.(task) ?? null;
    return change && answer
      ? answer.then((given) => ({ ...(given as object), ...change }))
      : answer;
  });
}

describe('a group’s lock [I14]', () => {
  function request(n: number, agentId = ''): LeaseRequest {
    const replica = { cluster: 'c1', member: `n${n}` };
    const ids = { requestId: `${n}`, holder: `replica/c1/n${n}`, migrationId: 'm', agentId };
    return { ...ids, replica, host: `m${n}`, standalone: false };
  }

  /**
   * Neither the holders nor the waiting `n3` have a workflow.
   * @returns the holders after the lock's check
   */
  async function holdersAfterCheck(
    fleet: ScriptedFleet,
    ...given: Partial<Holder>[]
  ): Promise<string[]> {
    const [ping] = (await fleet.ask('readMachines', {
      hosts: ['m1'],
      isPing: true,
    })) as Asked<PingAnswer>[];
    const holders = given.map((one, n) => ({
      ...request(n + 1, ping?.answer?.agentId),
      sinceMs: Date.now(),
      ...one,
    }));
    const state = new GroupState({ group: 'c1' }, Date.now());
    Object.assign(state, { holders, queue: [request(3)], idleSinceMs: null });
    void fleet.server.start({
      type: 'groupLease',
      workflowId: 'group/c1',
      args: [checkpointOf(state)],
    });
    await fleet.pass(minuteMs / 2);
    const status = fleet.server.runOf('group/c1')?.query('leaseStatus') as LeaseStatus;
    expect(status.queue).toEqual([]);
    return status.holders.map(({ replica }) => replica.member);
  }

  test.each([
    [undefined, 'n3'],
    [{ migrationId: null, phase: 'copy' }, 'n3'],
    [{ migrationId: 'm', phase: 'soak' }, 'n3'],
    [{ migrationId: 'm', phase: 'copy' }, 'n1'],
  ])('if a lock’s lost holder has the record %j, %s gets the lock', async (readBinding, holder) => {
    const fleet = await openFleet();
    alter(fleet, { ...(readBinding && { readBinding }) });
    expect(await holdersAfterCheck(fleet, {})).toEqual([holder]);
  });

  test('a group’s lock keeps a lost holder whose machine does not answer', async () => {
    const fleet = await openFleet();
    fleet.break('agent m2');
    expect(await holdersAfterCheck(fleet, {}, {})).toEqual(['n2']);
  });

  test.each([
    [23, true, 'n1'],
    [24, true, 'n3'],
    [0, false, 'n3'],
  ])(
    'if a lock’s holder has not rejoined its group for %i hours (adapter: %s), the lock belongs to %s [AVAIL-1]',
    async (hours, hasAdapter, holder) => {
      const fleet = await openFleet();
      fleet.node('c1/n1').isStopped = true;
      if (!hasAdapter) Object.assign(fleet.group('c1'), { adapter: () => null });
      const sinceMs = Date.now() - hours * 60 * minuteMs;
      expect(await holdersAfterCheck(fleet, { isRejoining: true, sinceMs })).toEqual([holder]);
    },
  );
});

const hold = { kind: 'paused', by: 'ann', reason: '' };

test.each([
  [{ holds: [hold] }, true],
  [{ holds: [] }, false],
  [{ holds: [hold], recovery: { isRunning: true } }, false],
])('a machine whose record has %j confirms a pause: %s [OPS-20]', async (record, obeys) => {
  const fleet = await openFleet();
  alter(fleet, { readBinding: { lease: 1, ...record } });
  const pause = { ...placed, lease: 1, holds: [hold], bytesPerSecond: null };
  expect(await fleet.ask('pauseOnMachines', [pause])).toEqual([obeys]);
});

test.each([
  ['no-process', { hasProcess: false }],
  ['sealed', { hasProcess: true }],
  [undefined, { isSilent: true }],
])('a stopped node whose absence is %s is reported with %j', async (absence, facts) => {
  const fleet = await openFleet();
  const record = { mode: 'stopped', phase: 'copy' };
  alter(fleet, { readBinding: record, readMember: { raft: null, absence } });
  const asked = { replicas: [placed], withInput: false, withNodes: true, waitMs: 1_000 };
  expect(await fleet.ask('readRecords', asked)).toEqual([{ ...placed, record, ...facts }]);
});

test('an agent that answers a ping with an error is reported with that error, not as silent', async () => {
  const fleet = await openFleet();
  alter(fleet, { ping: ApplicationFailure.nonRetryable('the disk fails', 'io.failed') });
  expect(await fleet.ask('readMachines', { hosts: ['m1'], isPing: true })).toEqual([
    { host: 'm1', answer: null, problem: 'the disk fails' },
  ]);
});

test('asked for no particular run, recallRuns lists the stored rollouts that have not ended [OPS-16]', async () => {
  const fleet = await openFleet({ windows: [{ from: '01:00', to: '02:00' }] });
  await fleet.waits(fleet.rollOut('fleet'), 'window');
  expect(await fleet.ask('recallRuns', null)).toEqual({
    subjects: ['fleet/prod'],
    fleets: [{ subject: 'fleet/prod', id: 'r1', parts: [] }],
    hosts: [],
  });
});
