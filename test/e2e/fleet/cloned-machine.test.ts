/** A second agent with a copy of the first one's state directory, as on a cloned machine. */
import { cp, readFile, rename, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { MachineClient } from '../../../client/temporal/machine-client.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import { runCli } from '../../cli/run-cli.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { ReadyProcesses } from '../support/ready-processes.ts';
import { FleetEnvironment } from './fleet-environment.ts';

describe.skipIf(missing('temporal'))('a cloned machine', () => {
  let environment: FleetEnvironment;
  let clones = 0;

  beforeAll(async () => {
    environment = await FleetEnvironment.create({ machines: 1, clusters: ['a', 'b', 'c'] });
    await environment.run([...environment.processes, 'api']);
  });

  afterAll(() => environment.close());

  async function startClone() {
    clones += 1;
    const stateDir = environment.path('state', `clone-${clones}`);
    await cp(environment.path('state', 'm1'), stateDir, { recursive: true });
    const config: object = JSON.parse(await readFile(environment.path('m1.json'), 'utf8'));
    await writeFile(`${stateDir}.json`, JSON.stringify({ ...config, stateDir }));
    const processes = new ReadyProcesses();
    onTestFinished(() => processes.killAll());
    await processes.start('clone', ['agent', '--config', `${stateDir}.json`], environment.env);
    const machines = new MachineClient(environment.temporal);
    await eventually('both poll', async () => (await machines.duplicateAgents(['m1'])).length > 0);
    return { stateDir, stop: () => processes.killAll() };
  }

  function requestOf(cluster: string) {
    const [source = ''] = environment.sources(cluster);
    const target = environment.target(cluster, 'n1');
    const policy = { approval: 'manual', finalize: 'manual', probeEverySeconds: null } as const;
    return { replica: { cluster, member: 'n1' }, host: 'm1', source, target, policy };
  }

  /** @returns what approves its cutover */
  async function startUntilApproval(cluster: string) {
    const { migrations } = environment;
    const { replica } = await migrations.start(requestOf(cluster));
    const until = (what: string, holds: (status: MigrationStatus) => boolean) =>
      environment.untilReplica(replica, what, holds);
    const { view } = await until('approval', ({ waiting }) => waiting?.kind === 'approval');
    const proof = view?.proof ?? null;
    if (proof === null) throw new Error('it waits without a proof');
    return { replica, until, approve: () => migrations.approve(replica, proof) };
  }

  const soaks = ({ phase }: MigrationStatus) => phase === 'soak';

  test('refuses every plan and start, until its agent is stopped', async () => {
    const clone = await startClone();
    const { migrations } = environment;
    const duplicate = {
      code: 'agent.duplicate',
      message: expect.stringMatching(/pid.+ and .+pid/),
    };
    await expect(migrations.plan(requestOf('a'))).rejects.toMatchObject(duplicate);
    await expect(migrations.start(requestOf('a'))).rejects.toMatchObject(duplicate);
    const files = await environment.files({});
    for (const command of [
      ['cluster', 'plan', 'a'],
      ['cluster', 'start', 'a'],
      ['fleet', 'plan', 'f', '--measure', '0'],
      ['fleet', 'start', 'f'],
    ]) {
      await expect(environment.cli(...command, ...files)).rejects.toMatchObject({
        code: 3,
        stderr: expect.stringContaining('two agents'),
      });
    }

    const token = await environment.cli('token', 'create', 't', '--role', 'admin', '-o', 'json');
    const { secret }: { secret: string } = JSON.parse(token);
    const env = { QUORUMSHIFT_API: environment.apiUrl, QUORUMSHIFT_API_TOKEN: secret };
    await runCli(['inventory', 'put', environment.path('inventory.yaml')], { env });
    for (const command of [['plan', '--measure', '0'], ['start']]) {
      const { stderr } = await runCli(['fleet', ...command, 'f', ...files], { env });
      expect(stderr).toContain('agent.duplicate');
    }

    // Temporal lists it for minutes more.
    await clone.stop();
    expect(await migrations.plan(requestOf('a'))).toMatchObject({ mode: 'stopped' });
  });

  test('takes no step of a running migration, which waits and names both agents', async () => {
    const { replica, until, approve } = await startUntilApproval('b');
    const clone = await startClone();
    const record = `${clone.stateDir}/replicas/b/n1/binding.json`;
    const before = await readFile(record);
    await approve();
    // Temporal may give every step to the first agent; each request is one more call.
    let limit = 1e9;
    await eventually('it has met the clone', async () => {
      await environment.migrations.throttle(replica, (limit += 1));
      const { status } = await environment.migrations.status(replica);
      return status?.waiting?.reason.startsWith('two agents answer for machine m1');
    });

    await environment.kill('m1');
    await until('only the clone answers', ({ waiting }) =>
      (waiting?.reason ?? '').includes('only the other one'),
    );
    expect((await environment.migrations.status(replica)).status?.actions).toContain('resume');
    await clone.stop();
    await environment.run(['m1']);
    await until('it soaks', (status) => soaks(status) && status.waiting?.kind === 'finalize');
    expect(await readFile(record)).toEqual(before);
  });

  test('is not a machine that has rebooted: its migration continues', async () => {
    const { until, approve } = await startUntilApproval('c');
    await environment.kill('m1');
    // A new inode changes the computer's identity as a new boot id does.
    const stateDir = environment.path('state', 'm1');
    await rename(stateDir, `${stateDir}-before`);
    await cp(`${stateDir}-before`, stateDir, { recursive: true });
    await environment.run(['m1']);
    await approve();
    expect(await until('it soaks', soaks)).toMatchObject({ outcome: null });
  });
});
