/** A run that cannot be handed over, and programs that wait through an interruption. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { HttpControlPlane } from '../../../client/http/http-control-plane.ts';
import { earlierTaskQueues, previousTaskQueue } from '../../../core/ids.ts';
import { runCli } from '../../cli/run-cli.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const long = { timeout: timeLimits.journey };

describe.skipIf(missing('temporal'))('beside a control worker', () => {
  let fleet: FleetEnvironment;

  beforeAll(async () => {
    const clusters = ['stranded', 'resumed'];
    const shape = { machines: 1, clusters, withOneLeft: clusters, withPrograms: ['stranded'] };
    fleet = await FleetEnvironment.create(shape);
    await fleet.run([...fleet.processes, 'api']);
  });

  afterAll(() => fleet.close());

  test('result and watch wait for a resume if they are told to [OPS-16]', long, async () => {
    await fleet.startCluster('resumed', { approval: 'per-cluster', finalize: 'per-cluster' });
    await fleet.untilCluster('resumed', 'it asks', ({ waiting }) => waiting?.kind === 'approval');
    const created = await fleet.cli('token', 'create', 'program', '--role', 'view', '-o', 'json');
    const { secret: token } = JSON.parse(created) as { secret: string };
    const clients = [fleet.clusters, new HttpControlPlane({ url: fleet.apiUrl, token }).clusters];
    await fleet.workflow('cluster/resumed').terminate('test');
    for (const client of clients)
      await expect(client.result('resumed')).rejects.toMatchObject({ code: 'run.interrupted' });

    const options = { waitForResume: true };
    const results = clients.map((client) => client.result('resumed', options));
    const seen = clients.map((): string[] => []);
    const watches = clients.map(async (client, i) => {
      for await (const { run } of client.watch('resumed', options)) seen[i]?.push(run);
    });
    await eventually('both have seen the interruption', async () => seen.every((one) => one[0]));
    await fleet.clusters.resume('resumed', { ifInterrupted: true });
    await fleet.untilCluster('resumed', 'it asks', ({ waiting }) => waiting?.kind === 'approval');
    await fleet.clusters.approve('resumed');
    for (const result of results) expect(await result).toMatchObject({ outcome: 'finalized' });
    await Promise.all(watches);
    for (const runs of seen) expect([runs[0], runs.at(-1)]).toEqual(['terminated', 'completed']);
  });

  test('a command of the first generation is refused [OPS-24]', async () => {
    const taskQueue = earlierTaskQueues[0] ?? '';
    const asked = fleet.temporal.workflow.execute('readMachines', { workflowId: 'old', taskQueue });
    await expect(asked).rejects.toMatchObject({ cause: { type: 'release.too-old' } });
  });

  test('a run that cannot be read is left, and its stopped node named [OPS-24]', long, async () => {
    await fleet.leaveAtCutover('stranded');
    const replica = { cluster: 'stranded', member: 'n2' };
    const run = await fleet.temporal.workflow.start('migrateReplica', {
      workflowId: 'replica/stranded/n2',
      taskQueue: previousTaskQueue,
      args: [{ input: { replica, host: 'm1', policy: 'unknown' }, site: { allow: [] } }],
      workflowIdConflictPolicy: 'TERMINATE_EXISTING',
    });
    const text = /stranded\/n2 is stopped.*quorumshift recover stranded\/n2 --rollback\\?" on m1/s;
    const said = async (...args: string[]): Promise<string> =>
      (await runCli([...args, '-o', 'json'], { env: fleet.env })).stdout.toString();
    await expect.poll(() => said('doctor'), { timeout: timeLimits.wait }).toMatch(text);
    const place = ['--root', fleet.path('root'), '--address', fleet.address, '--user', 'root'];
    expect(await said('setup', 'control', ...place)).toMatch(
      /"open runs",\s*"ok": false.*replica\/stranded\/n2 would stop/s,
    );
    await fleet.kill('control');
    await fleet.run(['control']);
    await fleet.untilNotified(text);
    expect((await run.describe()).status.name).toBe('RUNNING');

    await fleet.cli(
      'recover',
      'stranded/n2',
      '--rollback',
      '--config',
      fleet.path('m1.json'),
      '--yes',
    );
    await run.terminate();
    expect((await fleet.storeOf('stranded', 'n2').read())?.migration).toBeNull();
    expect(await said('doctor')).toContain('none is open');
  });
});
