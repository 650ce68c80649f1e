/** What a terminated workflow leaves to its successor, as an operator sees it by command. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment, storeless } from './fleet-environment.ts';

describe.skipIf(missing('temporal'))('a terminated run', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;
  const replica = { cluster: 'a', member: 'n2' };
  const untilSoaking = (what: string) =>
    fleet.until('f', what, ({ counts }) => counts.soaking === 1);
  const soakOf = () =>
    fleet.untilReplica(replica, 'it soaks', ({ waiting }) => waiting?.kind === 'soak');

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 1, clusters: ['a'] });
    await fleet.run();
    const files = await fleet.files({ finalize: 'manual', soakSeconds: 86_400 });
    await fleet.cli('fleet', 'start', 'f', '--id', 'r', ...files);
    await untilSoaking('its cluster soaks');
  });

  afterAll(() => fleet.close());

  test('is continued by its fleet, and keeps its soak [OPS-16]', async () => {
    const { waiting } = await soakOf();
    const ids = ['replica/a/n2', 'cluster/a'];
    // The second time, no workflow of the fleet has started the cluster, so Temporal tells none.
    for (const terminated of [['fleet/f'], ids]) {
      for (const id of terminated) await fleet.workflow(id).terminate('test');
      if (terminated !== ids) await fleet.cli('fleet', 'resume', 'f', '--if-interrupted');
      await untilSoaking('the fleet has found its cluster');
    }
    const statusOf = async (id: string) => (await fleet.workflow(id).describe()).status.name;
    for (const id of ids)
      await expect.poll(() => statusOf(id), { timeout: timeLimits.journey }).toBe('RUNNING');
    // A soak that begins anew says so.
    expect((await soakOf()).waiting?.reason).toBe(waiting?.reason);
  });

  test('says that a request is not durable while the store is down [OPS-16]', async () => {
    await fleet.kill('control');
    await fleet.run([storeless]);
    expect(await fleet.cli('throttle', 'a/n2', '5MiB')).toContain('not yet durable');
    await fleet.kill(storeless);
    await fleet.run(['control']);
    await expect.poll(() => fleet.cli('throttle', 'a/n2', '6MiB')).not.toContain('durable');
  });

  test('replays after a request that a restarted worker has taken first [OPS-16]', async () => {
    const history = await fleet.workflow('replica/a/n2').fetchHistory();
    const failed = history.events?.flatMap((one) => one.workflowTaskFailedEventAttributes ?? []);
    expect(failed?.map(({ failure }) => failure?.message)).not.toContainEqual(
      expect.stringContaining('Nondeterminism'),
    );
    const signals = history.events?.map((one) => one.workflowExecutionSignaledEventAttributes);
    expect(signals?.map((one) => one?.signalName)).toContain('beforeUpdate');
  });

  test('migrates a cluster that a person has rolled back only by its name [OPS-25]', async () => {
    const resume = 'fleet resume f --lift none --clusters a';
    await fleet.cli('cluster', 'rollback', 'a', '--reason', 'too slow');
    await fleet.clusters.result('a');
    await fleet.until('f', 'it stays back', ({ counts }) => counts.rolledBack === 1);
    expect(await fleet.cli('fleet', 'status', 'f')).toContain(resume);
    const asOperator = fleet.client.resume('f', { clusters: ['a'], mayUndoAbandon: false });
    await expect(asOperator).rejects.toMatchObject({ code: 'auth.revival' });
    await fleet.cli(...resume.split(' '));
    await untilSoaking('it has migrated again');
  });
});
