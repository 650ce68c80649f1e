/** The programs of examples/library, built on the packed package and run through the API. */
import { readFile, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import { HttpControlPlane, ScheduleClient } from '../../library/clients.ts';
import { FaultyProxy } from '../api/faulty-proxy.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { missing } from '../setup/toolchain.ts';
import { at, InstalledPackage } from './installed-package.ts';
import { compileOwnWorkflow, startOwnWorker } from './own-workflow.ts';

const example = (name: string) => readFile(`examples/library/${name}.ts`, 'utf8');

test('the library guide and the README quote the example programs verbatim', async () => {
  const guide = await readFile('docs/integrate/library.md', 'utf8');
  for (const name of [
    'migrate',
    'approve',
    'schedule-fleet',
    'resume-cutover',
    'own-workflow/workflow',
  ])
    expect(guide).toContain(await example(name));
  expect(await readFile('README.md', 'utf8')).toContain(await example('migrate'));
});

describe.skipIf(missing('temporal'))('a program', () => {
  let installed: InstalledPackage;
  let fleet: FleetEnvironment;
  let plane: HttpControlPlane;
  let token = '';

  beforeAll(async () => {
    const shape = {
      machines: 1,
      clusters: ['kv', 'a', 'b', 'own', 'asks'],
      withOneLeft: ['a', 'b'],
    };
    [installed, fleet] = await Promise.all([
      InstalledPackage.create(),
      FleetEnvironment.create(shape),
    ]);
    await fleet.run([...fleet.processes, 'api']);
    const store = await openControlStore({ controlDir: fleet.controlDir });
    const admin = { name: 'program', role: 'admin', createdBy: 'test', expiresAt: null } as const;
    token = (await store.tokens.create(admin)).secret;
    await store.close();
    plane = new HttpControlPlane({ url: fleet.apiUrl, token });
    const inventory = at(await readFile(fleet.path('inventory.yaml'), 'utf8'), {
      '"a":{': '"a":{"labels":{"env":"prod"},',
    });
    await plane.putInventory(JSON.parse(inventory), { dryRun: false });
  });

  afterAll(() => Promise.all([installed.remove(), fleet.close()]));

  async function run(name: string, places: Readonly<Record<string, string>> = {}): Promise<string> {
    expect(await installed.compile(name, at(await example(name), places))).toEqual([]);
    const env = { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: token };
    const { code, output } = await installed.run([`${name}.js`], env);
    expect(code, output).toBe(0);
    return output;
  }

  const requestFor = (member: string, cluster = 'kv') => ({
    replica: { cluster, member },
    host: 'm1',
    source: fleet.target(cluster, member).replace(/-new$/, ''),
    target: fleet.target(cluster, member),
    policy: { soakSeconds: '0s', finalize: 'auto' } as const,
  });

  async function expectNoResult(member: string, error: object): Promise<void> {
    for (const migrations of [plane.migrations, fleet.migrations])
      await expect(migrations.result({ cluster: 'kv', member })).rejects.toMatchObject(error);
  }

  test('asking for a missing or failed migration’s result gives the same error code via the API and Temporal', async () => {
    await expectNoResult('n1', { code: 'migration.not-found' });
    await plane.migrations.start({ ...requestFor('n1'), target: 'sqlite:///outside' });
    await expectNoResult('n1', {
      code: 'run.failed',
      message: expect.stringContaining('/outside'),
    });
    await expect(plane.migrations.resumeFromRecord(requestFor('n1').replica)).rejects.toThrow(
      'must have an open migration',
    );
  });

  test('the migrate example finalizes a migration, and the resume example then has nothing to do', async () => {
    const { source, target } = requestFor('n1');
    const places = {
      'local://${data}/sandbox/local': source,
      'sqlite://${data}/sandbox/sqlite': target,
      sandbox: 'kv',
      "'5s'": "'1s'",
    };
    expect(await run('migrate', places)).toBe('finalized\n');
    expect((await fleet.primaries('kv'))[0]).toBe(target);
    expect(await run('resume-cutover', { sandbox: 'kv' })).toBe('finalized\n');
  });

  test.for([
    ['n2', 'has failed'],
    ['n3', 'was paused and terminated'],
  ] as const)('an example resumes the cutover of %s, which %s [OPS-6]', async ([member, how]) => {
    await fleet.breakProbe('kv');
    const safeguards = { undoFailedStart: false };
    const { replica } = await fleet.migrations.start({ ...requestFor(member), safeguards });
    await fleet.untilReplica(replica, 'its failure', ({ waiting }) => waiting?.kind === 'failed');
    if (how !== 'has failed') {
      await plane.migrations.pause(replica);
      await fleet.workflow(replicaWorkflowId(replica)).terminate('test');
      await expectNoResult(member, { code: 'run.interrupted' });
    }
    await fleet.mend('kv');
    expect(await run('resume-cutover', { sandbox: 'kv', n1: member })).toBe('finalized\n');
    expect(await fleet.primaries('kv')).toContain(fleet.target('kv', member));
  });

  test('the approve example approves a waiting cutover, and the report names its token', async () => {
    const request = requestFor('n2', 'asks');
    await plane.migrations.start({ ...request, policy: { ...request.policy, approval: 'manual' } });
    expect(await run('approve', { sandbox: 'asks', n1: 'n2' })).toBe('finalized\n');
    expect(await plane.migrations.report(request.replica)).toMatchObject({
      approvedBy: [expect.stringContaining('program')],
      members: [{ member: 'n2', proof: expect.stringMatching(/^[0-9a-f]{64}$/) }],
    });
  });

  test('the schedule example creates a schedule, and an unknown configuration digest is refused', async () => {
    expect(await run('schedule-fleet')).toMatch(/^first run: \S+T0[12]:00:00/);
    const { snapshot, when, pinnedClusters, policy } = await plane.schedules.describe('weekly');
    expect([pinnedClusters, policy?.soakSeconds]).toEqual([['a'], 3600]);
    const direct = new ScheduleClient({ client: fleet.temporal });
    const short = { target: 'sqlite://{path}-new', soakSeconds: '1h', finalize: 'auto' };
    const copy = { schedule: 'copy', fleet: 'prod', when, policy: short };
    for (const invented of ['digest', '0'.repeat(64)])
      await expect(direct.create({ ...copy, snapshot: invented })).rejects.toThrow(
        'not the digest',
      );
    await direct.create({ ...copy, snapshot });
    const { revision = '' } = await direct.describe('copy');
    await expect(
      direct.replace({ ...copy, snapshot: '0'.repeat(64) }, { revision }),
    ).rejects.toThrow('not the digest');
    const kept = await direct.definition('copy');
    expect([kept.policy, kept.snapshot]).toEqual([policy, snapshot]);
  });

  test('a fleet rollout has the same result through the API and through Temporal', async () => {
    const policy = {
      target: fleet.target('b', 'n1').replace('-n1-', '-{member}-'),
      soakSeconds: '0s',
      finalize: 'auto',
    };
    await plane.fleets.start({ fleet: 'now', selection: { clusters: ['b'] }, policy });
    const result = await plane.fleets.result('now');
    expect(result).toEqual({ ...(await fleet.client.result('now')), outcome: 'finalized' });
    expect(await plane.clusters.result('b')).toEqual(await fleet.clusters.result('b'));
  });

  describe.runIf(isExhaustive)('with its own workflow', () => {
    beforeAll(async () => {
      await symlink(
        resolve('node_modules/@temporalio'),
        join(installed.root, 'node_modules/@temporalio'),
      );
      await compileOwnWorkflow(installed);
    });

    const work = (url: string) =>
      startOwnWorker(installed, {
        ...fleet.env,
        QUORUMSHIFT_API: url,
        QUORUMSHIFT_API_TOKEN: token,
      });

    async function begin(member: string) {
      const request = { ...requestFor(member, 'own'), policy: { soakSeconds: 0 } };
      const options = { workflowId: `own-${member}`, taskQueue: 'storage', args: [request] };
      return { ...request, own: await fleet.temporal.workflow.start('moveReplica', options) };
    }

    test('the example workflow rolls its migration back if it is cancelled during the start', async () => {
      const proxy = await FaultyProxy.before(fleet.apiUrl);
      const { own, replica, source } = await begin('n1');
      const isSent = eventually('the start is sent', async () => proxy.seen.length > 0);
      proxy.faults.push(isSent.then(() => own.cancel()));
      // Without its agent, the migration cannot end before the rollback is requested.
      await fleet.kill('m1');
      work(proxy.url);
      await expect.poll(() => proxy.answered.join()).toContain('/rollback?migrationId=');
      await fleet.run(['m1']);
      await expect(own.result()).rejects.toThrow('cancelled');
      expect(await plane.migrations.status(replica)).toMatchObject({ outcome: 'rolled-back' });
      // A rollback that arrives during the preflight ends the migration before it writes a record.
      const record = await fleet.storeOf('own', 'n1').read();
      expect([record?.migration ?? null, record?.primary.uris.log ?? source]).toEqual([
        null,
        source,
      ]);
    });

    test('the example workflow completes although its worker is killed during the start and the wait', async () => {
      const proxy = await FaultyProxy.before(fleet.apiUrl);
      const { own, replica } = await begin('n2');
      proxy.faults.push('lost', new Promise(() => {}));
      for (const isDue of [
        () => proxy.faults.length === 0,
        () => proxy.answered.join().includes('/result'),
      ]) {
        const worker = work(proxy.url);
        await expect.poll(isDue).toBe(true);
        worker.kill('SIGKILL');
      }
      await fleet.untilReplica(replica, 'the soak', ({ waiting }) => waiting?.kind === 'finalize');
      await plane.migrations.finalize(replica);
      work(proxy.url);
      expect(await own.result()).toMatchObject({ outcome: 'finalized' });
    });
  });
});
