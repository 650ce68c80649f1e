import { mkdir, open, readFile, rm, writeFile } from 'node:fs/promises';
import { execFileSync } from 'node:child_process';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import {
  clusterWorkflowId,
  controlTaskQueue,
  groupLeaseWorkflowId,
  replicaWorkflowId,
} from '../../../core/ids.ts';
import { freshMs } from '../../../workflows/cluster/group-risk.ts';
import type { ClusterOrder, ClusterStatus, LeaseRequest } from '../../../workflows/messages.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';
import { eventually } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const long = { timeout: timeLimits.journey };
const holder = 'cluster/holder';

describe.skipIf(missing('temporal'))('a request during a run’s start', () => {
  const clusters = ['holder', 'a', 'd', 'm'];
  let environment: FleetEnvironment;
  let holds = false;

  beforeAll(async () => {
    environment = await FleetEnvironment.create({ machines: 1, clusters, withPrograms: ['a'] });
    await environment.run();
  });

  afterAll(async () => environment.close());

  const start: FleetEnvironment['startCluster'] = (...of) => environment.startCluster(...of);

  const until: FleetEnvironment['untilCluster'] = (...of) => environment.untilCluster(...of);

  const outcome = async (cluster: string): Promise<string> => {
    await until(cluster, 'it has ended', (status) => status.outcome !== null);
    return (await environment.clusters.result(cluster)).outcome;
  };

  const workflow: FleetEnvironment['workflow'] = (id) => environment.workflow(id);

  /** Starts a run of the rollout that receives `signal` before it has begun. */
  const startWith = async (status: ClusterStatus, signal: string, given: unknown) => {
    const { rollout } = status;
    await environment.temporal.workflow.signalWithStart('migrateCluster', {
      workflowId: clusterWorkflowId(rollout.cluster),
      taskQueue: controlTaskQueue,
      args: [{ rollout: { kind: 'given', input: rollout }, coordinator: null }],
      memo: { rolloutId: rollout.rolloutId },
      signal,
      signalArgs: [given],
    });
  };

  const rollback: ClusterOrder = {
    order: 'rollback',
    reason: 'test',
    by: 'test',
    operationId: 'back',
  };

  /**
   * Requests the lease of the cluster's group for another running workflow. Returns a function that
   * releases the lease.
   */
  const takeLease = async (group: string): Promise<() => Promise<void>> => {
    if (!holds) await start('holder', { approval: 'per-cluster' });
    holds = true;
    const request: LeaseRequest = {
      requestId: `of-${group}`,
      holder,
      migrationId: 'another',
      replica: { cluster: 'holder', member: 'n1' },
      host: 'm1',
      agentId: '',
      standalone: false,
    };
    await environment.temporal.workflow.signalWithStart('groupLease', {
      workflowId: groupLeaseWorkflowId(group),
      taskQueue: controlTaskQueue,
      args: [{ group }],
      signal: 'acquireLease',
      signalArgs: [request],
    });
    const { requestId } = request;
    return () =>
      workflow(groupLeaseWorkflowId(group)).signal('releaseLease', { holder, requestId });
  };

  const waitsFor = (kind: string) => (status: ClusterStatus) =>
    status.members.some(({ report }) => report?.waiting?.kind === kind);

  test('a new run accepts a report or rollback that precedes it', long, async () => {
    await environment.leaveAtCutover('a');
    await start('a', { approval: 'per-cluster' });
    const status = await until('a', 'one waits for its cutover', (seen) =>
      seen.members.some(({ report: said }) => said?.proof != null),
    );
    const report = status.members.find((one) => one.report !== null)?.report;
    if (!report) throw new Error('no report');
    await workflow(clusterWorkflowId('a')).terminate('test');
    await startWith(status, 'memberReport', report);
    const next = await until('a', 'it is known', ({ members: all }) =>
      all.some(({ stage }) => stage === 'moving'),
    );
    expect(next.members.find(({ stage }) => stage === 'moving')?.member).toBe(report.member);
    await workflow(clusterWorkflowId('a')).terminate('test');
    // The rollout was terminated, and gets the rollback together with its new start.
    await startWith(status, 'clusterOrder', rollback);
    // A fleet's rollback waits for the cluster's own pause.
    await until('a', 'it waits', ({ stage, paused }) => stage === 'rolling-back' && paused);
    await resumeAsAdvised(environment.clusters, 'a');
    expect(await outcome('a')).toBe('rolled-back');
    expect(await environment.primaries('a')).toEqual(
      status.members.map(({ member }) =>
        member === report.member ? environment.sources('a')[Number(member.slice(1)) - 1] : null,
      ),
    );
  });

  test(
    'a pause that arrives during the health check of the Raft group keeps every member from beginning [OPS-3]',
    long,
    async () => {
      const fifo = environment.path('views', 'd', 'now', 'n3');
      const view = await readFile(fifo, 'utf8');
      const { clusters: client } = environment;
      const release = await takeLease('d');
      await start('d');
      const { members } = await until('d', 'one waits for the lease', waitsFor('lease'));
      await client.pause('d');
      await rm(fifo);
      execFileSync('mkfifo', [fifo]);
      await release();
      const id = replicaWorkflowId({
        cluster: 'd',
        member: members.find(({ stage }) => stage === 'moving')?.member ?? '',
      });
      await eventually('it waits for its turn', async () => {
        const seen = await workflow(id).query<{ waiting: { kind: string } | null }>('status');
        return seen.waiting?.kind === 'approval';
      });
      await until('d', 'its last check of the group counts no more', (seen) =>
        seen.members.every(({ standing }) => Date.now() > (standing?.atMs ?? 0) + freshMs),
      );
      await client.resume('d');
      // Opening the pipe blocks until the adapter reads it, so the group's check is now running.
      const answer = await open(fifo, 'w');
      await client.pause('d');
      await answer.writeFile(view);
      await answer.close();
      await until('d', 'it is paused', ({ waiting }) => waiting?.kind === 'paused');
      await rm(fifo);
      await writeFile(fifo, view);
      await workflow(clusterWorkflowId('d')).signal('clusterOrder', rollback);
      await until('d', 'it has turned back', ({ stage }) => stage === 'rolling-back');
      await client.resume('d');
      expect(await outcome('d')).toBe('rolled-back');
      expect(await environment.primaries('d')).toEqual([null, null, null]);
    },
  );

  test.runIf(isLong)(
    'a rollout continues if a member’s earlier workflow receives its signal and ends without an answer',
    long,
    async () => {
      // The rollout begins with n2, because n1 leads.
      const n2 = replicaWorkflowId({ cluster: 'm', member: 'n2' });
      // This workflow answers no signal, like a migration that is about to end.
      const startSilent = async () => {
        const run = await environment.temporal.workflow.start('groupLease', {
          workflowId: n2,
          taskQueue: controlTaskQueue,
          args: [{ group: 'silent' }],
        });
        return async () => {
          await eventually('it has been asked', async () => {
            const { events } = await run.fetchHistory();
            return events?.some((event) => event.workflowExecutionSignaledEventAttributes != null);
          });
          await run.terminate('test');
        };
      };
      const target = environment.target('m', 'n3').slice('rocksdb://'.length);
      await mkdir(target, { recursive: true });
      await writeFile(`${target}/file`, '');
      const endAtStart = await startSilent();
      await start('m');
      await endAtStart();
      await until('m', 'it is refused', ({ waiting }) => waiting?.kind === 'failed');
      await rm(`${target}/file`);
      const endAtBegin = await startSilent();
      await environment.clusters.resume('m');
      await endAtBegin();
      await until('m', 'it moves', (seen) => seen.members.some(({ report }) => report !== null));
      await workflow(clusterWorkflowId('m')).signal('clusterOrder', rollback);
      expect(await outcome('m')).toBe('rolled-back');
    },
  );
});
