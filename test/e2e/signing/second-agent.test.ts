/**
 * Machines that enforce signed orders, on a Temporal server of the test's own. The environment's
 * clients have no key, like a machine that can only write to the namespace.
 */
import { Worker } from '@temporalio/worker';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { HttpControlPlane } from '../../../client/http/http-control-plane.ts';
import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { quiet } from '../../../core/log.ts';
import { workflowBundle } from '../../../worker/control/workflow-bundle.ts';
import { installRuntime } from '../../../worker/temporal/temporal-runtime.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import { runCli } from '../../cli/run-cli.ts';
import { auditLines } from '../../setup/audit-lines.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { ReadyProcesses } from '../support/ready-processes.ts';
import { configure, enforceSigning, signedCli } from './signing-fleet.ts';

describe.skipIf(missing('temporal'))('machines that enforce signed orders', () => {
  let fleet: FleetEnvironment;

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 2, clusters: ['a', 'b'] });
    await enforceSigning(fleet);
    await fleet.run([...fleet.processes, 'api']);
  });

  afterAll(() => fleet.close());

  test('obey the API, but no other writer of the namespace, and the audit log has both [OPS-8] [OPS-4]', async () => {
    const replica = { cluster: 'a', member: 'n2' };
    const sides = { source: fleet.sources('a')[1] ?? '', target: fleet.target('a', 'n2') };
    const policy = { approval: 'manual', finalize: 'manual', deleteSource: true } as const;
    const request = { replica, host: 'm2', ...sides, policy };
    const keyless = fleet.migrations;
    const refusalsWith = async (keyDir?: string) => {
      const { findings } = await new MigrationClient({ client: fleet.temporal, keyDir }).plan(
        request,
      );
      return findings.flatMap(({ ok, measured }) => (ok ? [] : measured)).join();
    };
    expect(await refusalsWith()).toContain('this client has no key');
    expect(await refusalsWith(fleet.path('m1-keys'))).toContain('not trusted on the machine');
    expect(await refusalsWith(fleet.path('keys'))).toBe('');
    await keyless.start(request);
    await expect(keyless.result(replica)).rejects.toThrow(/failed/);
    expect((await keyless.status(replica)).failure).toContain('m2 refuses to migrate a/n2');
    expect(await fleet.storeOf('a', 'n2').read()).toBeNull();

    const made = await fleet.cli('token', 'create', 'ann', '--role', 'approve', '-o', 'json');
    const { secret: token }: { secret: string } = JSON.parse(made);
    const { migrations: api } = new HttpControlPlane({ url: fleet.apiUrl, token });
    const until = (text: string): Promise<MigrationStatus> =>
      fleet.untilReplica(replica, text, ({ waiting }) => waiting?.reason.includes(text) === true);
    await api.start(request);
    const proof = (await until('needs approval')).view?.proof ?? { digest: '', generation: 0 };
    await keyless.approve(replica, proof);
    await until('refuses to cut over');
    await api.resume(replica);
    await api.approve(replica, proof);
    await fleet.untilReplica(replica, 'it soaks', ({ phase }) => phase === 'soak');
    await keyless.finalize(replica);
    await until('refuses to finalize');
    await keyless.rollback(replica, 'without a key');
    await until('refuses to roll back');
    await api.finalize(replica);
    expect(await keyless.result(replica)).toMatchObject({ outcome: 'finalized' });

    const lines = await auditLines(fleet.controlDir, 'replica/a/n2');
    const own = lines.filter(({ role }) => role === null).map(({ action }) => action);
    expect(own.join(' ')).toBe(
      'start end start approve refused resume approve cutover complete refused rollback refused complete finalize end',
    );
  });

  test('do not count the answers of an agent that has another machine’s key [OPS-9]', async () => {
    await fleet.kill('m2');
    const file = fleet.path('second.json');
    const settings = { stateDir: fleet.path('second'), signing: { keyDir: fleet.path('m1-keys') } };
    await configure(fleet.path('m2.json'), settings, file);
    const second = new ReadyProcesses();
    onTestFinished(() => second.killAll());
    await second.start('second', ['agent', '--config', file], fleet.env);
    const files = await fleet.files({ finalize: 'per-cluster' });
    const env = { ...fleet.env, QUORUMSHIFT_KEY_DIR: fleet.path('keys') };
    const plan = await runCli(['cluster', 'plan', 'b', ...files], { env });
    expect(plan.stdout.toString()).toMatch(/refused .*machine m2 is signed with key/);
    await signedCli(fleet, 'cluster', 'start', 'b', ...files);
    await fleet.untilCluster('b', 'it doubts the answer', ({ waiting }) =>
      /machine m2 is signed with key \w+, which is revoked or not/.test(waiting?.reason ?? ''),
    );
    expect(await fleet.storeOf('b', 'n2').read()).toBeNull();

    await second.killAll();
    await fleet.run(['m2']);
    await fleet.untilCluster('b', 'it has ended', ({ outcome }) => outcome !== null);
    expect(await fleet.primaries('b')).toEqual(fleet.targets('b'));

    installRuntime(quiet);
    const ids = ['cluster/b', 'replica/a/n2'];
    const histories = await Promise.all(
      ids.map(async (workflowId) => ({
        workflowId,
        history: await fleet.workflow(workflowId).fetchHistory(),
      })),
    );
    const withoutKeys = { workflowBundle: await workflowBundle() };
    for await (const { error } of Worker.runReplayHistories(withoutKeys, histories)) {
      expect(error).toBeUndefined();
    }
  });
});
