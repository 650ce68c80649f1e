/** The programs of examples/library, built on the packed package and run through the API. */
import { readFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import { HttpControlPlane, ScheduleClient } from '../../library/clients.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { missing } from '../setup/toolchain.ts';
import { at, InstalledPackage } from './installed-package.ts';

const example = (name: string) => readFile(`examples/library/${name}.ts`, 'utf8');

test('the guide and the README show the examples as they are', async () => {
  const guide = await readFile('docs/integrate/library.md', 'utf8');
  for (const name of ['migrate', 'schedule-fleet', 'resume-cutover'])
    expect(guide).toContain(await example(name));
  expect(await readFile('README.md', 'utf8')).toContain(await example('migrate'));
});

describe.skipIf(missing('temporal'))('a program', () => {
  let installed: InstalledPackage;
  let fleet: FleetEnvironment;
  let plane: HttpControlPlane;
  let token = '';

  beforeAll(async () => {
    const shape = { machines: 1, clusters: ['kv', 'a', 'b'], withOneLeft: ['a', 'b'] };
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

  const requestFor = (member: string) => ({
    replica: { cluster: 'kv', member },
    host: 'm1',
    source: fleet.target('kv', member).replace(/-new$/, ''),
    target: fleet.target('kv', member),
    policy: { soakSeconds: '0s', finalize: 'auto' } as const,
  });

  async function expectNoResult(member: string, error: object): Promise<void> {
    for (const migrations of [plane.migrations, fleet.migrations])
      await expect(migrations.result({ cluster: 'kv', member })).rejects.toMatchObject(error);
  }

  test('learns by a code why there is no result, through the API and directly', async () => {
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

  test('starts a migration, and awaits it', async () => {
    const { source, target } = requestFor('n1');
    const places = { 'local:///data/a': source, 'rocksdb:///data/b': target, '1h': '1s' };
    expect(await run('migrate', places)).toBe('finalized\n');
    expect((await fleet.primaries('kv'))[0]).toBe(target);
  });

  test.for([
    ['n2', 'has failed'],
    ['n3', 'was paused and terminated'],
  ] as const)('resumes the cutover of %s, which %s [OPS-6]', async ([member, how]) => {
    await fleet.breakProbe('kv');
    const { replica } = await fleet.migrations.start(requestFor(member));
    await fleet.untilReplica(replica, 'its failure', ({ waiting }) => waiting?.kind === 'failed');
    if (how !== 'has failed') {
      await plane.migrations.pause(replica);
      await fleet.workflow(replicaWorkflowId(replica)).terminate('test');
      await expectNoResult(member, { code: 'run.interrupted' });
    }
    await fleet.mend('kv');
    expect(await run('resume-cutover', { n1: member })).toBe('finalized\n');
    expect(await fleet.primaries('kv')).toContain(fleet.target('kv', member));
  });

  test('schedules a fleet, but not with an invented digest', async () => {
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

  test('starts a fleet, and gets the same results through the API and directly', async () => {
    const policy = {
      target: fleet.target('b', 'n1').replace('-n1-', '-{member}-'),
      soakSeconds: '0s',
      finalize: 'auto',
    };
    await plane.fleets.start({ fleet: 'now', selection: { clusters: ['b'] }, policy });
    const result = await plane.fleets.result('now');
    expect(result).toEqual({
      outcome: 'finalized',
      counts: (await fleet.client.result('now')).counts,
    });
    const { members } = await fleet.clusters.result('b');
    expect(await plane.clusters.result('b')).toEqual({ outcome: 'finalized', members });
  });
});
