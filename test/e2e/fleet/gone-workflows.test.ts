import { mkdir, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { replicaWorkflowId } from '../../../core/ids.ts';
import type { ClusterStatus } from '../../../workflows/messages.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { lostRollback } from './lost-rollback.ts';

const long = { timeout: timeLimits.journey };

describe.skipIf(missing('temporal'))('when a rollout’s workflows are lost and restarted', () => {
  let environment: FleetEnvironment;

  beforeAll(async () => {
    const clusters = ['a', 'b', 'c', 'd', 'f'];
    environment = await FleetEnvironment.create({
      machines: 1,
      clusters,
      withPrograms: ['a', 'c', 'd'],
      withOneLeft: ['d'],
    });
    await environment.run();
  });

  afterAll(async () => environment.close());

  const start: FleetEnvironment['startCluster'] = (...of) => environment.startCluster(...of);

  const until: FleetEnvironment['untilCluster'] = (...of) => environment.untilCluster(...of);

  const workflow: FleetEnvironment['workflow'] = (id) => environment.workflow(id);

  const memberOf = (cluster: string, member: string) =>
    workflow(replicaWorkflowId({ cluster, member }));

  const untilOneWaits = async (cluster: string): Promise<string> => {
    const seen = await until(
      cluster,
      'one waits for its cutover',
      ({ members, paused }: ClusterStatus) =>
        paused && members.some(({ report }) => report?.proof != null),
    );
    return seen.members.find(({ report }) => report?.proof != null)?.member ?? '';
  };

  const untilAllSoak = (cluster: string) =>
    until(cluster, 'all soak', ({ stage, waiting }) => {
      return stage === 'soaking' && waiting?.kind === 'finalize';
    });

  const rollBack = async (cluster: string) => {
    await environment.clusters.rollback(cluster, { member: null, reason: 'test' });
    await until(cluster, 'it has ended', ({ outcome }) => outcome !== null);
    expect((await environment.clusters.result(cluster)).outcome).toBe('rolled-back');
  };

  test(
    'a member whose workflow is gone is taken over at the next request [OPS-6]',
    long,
    async () => {
      // The run that has started it would hear of its end.
      await environment.leaveAtCutover('a');
      await start('a', { approval: 'per-cluster' });
      const member = await untilOneWaits('a');
      await memberOf('a', member).terminate('test');
      await environment.clusters.approve('a');
      await environment.clusters.resume('a');
      await untilAllSoak('a');
      await memberOf('a', member).terminate('test');
      await rollBack('a');
      expect(await environment.primaries('a')).toEqual(environment.sources('a'));
    },
  );

  test('a member in transition is resumed only with its rollout [AVAIL-5]', long, async () => {
    const { replica } = await environment.leaveAtCutover('d', 'lost');
    await memberOf('d', replica.member).terminate('test');
    await expect(environment.migrations.resumeFromRecord(replica)).rejects.toThrow('the id lost');
    await start('d', { approval: 'per-cluster' }, 'lost');
    await untilOneWaits('d');
    await environment.clusters.approve('d');
    await environment.clusters.resume('d');
    await untilAllSoak('d');
  });

  test('a restarted member waits for its turn to roll back [ROLL-3]', long, async () => {
    await start('f');
    await untilAllSoak('f');
    await environment.changeViews('f', { changePending: true });
    await environment.clusters.rollback('f', { member: null, reason: 'test' });
    await until('f', 'the group is waited for', ({ waiting }) => waiting?.kind === 'health');
    // Too late: what is to go back is not finalized. Requests take effect in their order.
    await environment.clusters.pause('f');
    await environment.clusters.finalize('f');
    await environment.clusters.resume('f');
    await until('f', 'all three have taken effect', ({ paused }) => !paused);
    const { runId } = await memberOf('f', 'n2').describe();
    await memberOf('f', 'n2').terminate('test');
    await expect.poll(async () => (await memberOf('f', 'n2').describe()).runId).not.toBe(runId);
    const settled = await environment.untilReplica(
      { cluster: 'f', member: 'n2' },
      'it soaks again, or has ended',
      ({ waiting, outcome }) => waiting?.kind === 'finalize' || outcome !== null,
    );
    expect(settled).toMatchObject({ outcome: null, actions: expect.arrayContaining(['rollback']) });
    await environment.changeViews('f', { changePending: false });
    await until('f', 'it has ended', ({ outcome }) => outcome === 'rolled-back');
  });

  // How a fleet goes back, fleet.test.ts has always; how a run follows a lost one, the first test.
  test.runIf(isLong)(
    'a fleet sends its rollback again to a cluster that has lost it [OPS-6]',
    long,
    () => lostRollback.record(environment),
  );

  test(
    'a member in progress continues and rolls back while other members fail their checks [ROLL-2] [OPS-3]',
    long,
    async () => {
      const { clusters } = environment;
      const { member } = (await environment.leaveAtCutover('c')).replica;
      const other = ['n1', 'n2', 'n3'].find((name) => name !== member) ?? '';
      const inTheWay = environment.target('c', other).slice('rocksdb://'.length);
      await mkdir(inTheWay, { recursive: true });
      await writeFile(`${inTheWay}/file`, '');
      await start('c', { approval: 'per-cluster' });
      await untilOneWaits('c');
      await clusters.approve('c');
      await clusters.resume('c');
      await until('c', 'another is refused', ({ waiting }) => waiting?.kind === 'failed');
      await clusters.rollback('c', { member, reason: 'test' });
      await until('c', 'it has gone back', ({ members }) =>
        members.some((one) => one.member === member && one.stage === 'rolled-back'),
      );
      const stays = ['n1', 'n2', 'n3'].indexOf(member);
      const back = environment.sources('c').map((source, i) => (i === stays ? source : null));
      expect(await environment.primaries('c')).toEqual(back);
    },
  );
});
