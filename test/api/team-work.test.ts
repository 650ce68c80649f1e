/** Two teams on one machine do their own work without an administrator. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { HttpControlPlane } from '../../library/http.ts';
import type { RolloutPolicyRequest } from '../../client/rollout-request.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { TwoTeams } from './two-teams.ts';

const isSkipped = missing('temporal') || !isExhaustive;

describe.skipIf(isSkipped)('a team', { timeout: timeLimits.journey }, () => {
  let teams: TwoTeams;
  let a: HttpControlPlane;
  let b: HttpControlPlane;
  let admin: HttpControlPlane;
  let policy: RolloutPolicyRequest;

  async function planeOf(team: string | null): Promise<HttpControlPlane> {
    const { authorization = '' } = await teams.token('admin', team === null ? null : { team });
    return new HttpControlPlane({ url: teams.fleet.apiUrl, token: authorization.slice(7) });
  }

  beforeAll(async () => {
    teams = await TwoTeams.start();
    await teams.label('shared', { team: 'b' });
    await teams.storeInventory();
    [a, b, admin] = [await planeOf('a'), await planeOf('b'), await planeOf(null)];
    policy = teams.policy;
  });

  afterAll(() => teams.close());

  const untilWaiting = (cluster: string, kind: string) =>
    teams.fleet.untilCluster(cluster, kind, ({ waiting }) => waiting?.kind === kind);
  const targetOf = (name: string) => `rocksdb://${teams.fleet.path('data', 'm1', name)}`;
  const intoTarget = (name: string) => ({
    replica: { cluster: 'idle', member: 'n1' },
    target: targetOf(name),
    policy: { approval: 'manual' } as const,
  });
  const pinnedRefusal = (rolloutId: string) => ({
    code: 'auth.cluster',
    message: expect.stringContaining(`rollout ${rolloutId} has pinned for billing/n3`),
  });

  test('cannot take a pinned target, and keeps its run if an administrator does [AUTH-2]', async () => {
    const later = { ...policy, target: targetOf('later-{member}'), order: ['n1', 'n2', 'n3'] };
    const start = { cluster: 'billing', rolloutId: 'b1', policy: later };
    const run = await b.clusters.start(start);
    await untilWaiting('billing', 'approval');
    await expect(a.migrations.start(intoTarget('later-n3'))).rejects.toMatchObject(
      pinnedRefusal('b1'),
    );
    const around = { ...policy, target: targetOf('later-n3/{member}') };
    await expect(a.clusters.start({ cluster: 'idle', policy: around })).rejects.toMatchObject(
      pinnedRefusal('b1'),
    );

    const taken = await admin.migrations.start(intoTarget('later-n3'));
    await teams.fleet.untilReplica(
      taken.replica,
      'approval',
      ({ waiting }) => waiting?.kind === 'approval',
    );
    expect(await b.clusters.start(start)).toMatchObject({ fresh: false });
    await b.clusters.rollback(run, { member: null, reason: 'taken' });
    expect(await b.clusters.result(run)).toMatchObject({ outcome: 'rolled-back' });
    await a.migrations.rollback(taken, 'not mine');
    await a.migrations.result(taken);
  });

  test('cannot take a target of a fleet’s later wave', async () => {
    const run = await admin.fleets.start({
      fleet: 'f',
      rolloutId: 'f1',
      policy: { ...policy, target: targetOf('wave-{cluster}-{member}'), waves: [{ clusters: 1 }] },
      selection: { clusters: ['orders', 'billing'] },
    });
    await untilWaiting('orders', 'approval');
    await expect.poll(() => admin.fleets.list({ limit: 1 })).toHaveLength(1);
    await expect(a.migrations.plan(intoTarget('wave-billing-n3'))).rejects.toMatchObject(
      pinnedRefusal('f1'),
    );
    await admin.fleets.rollback(run, 'enough');
    await admin.fleets.result(run);
  });

  test('starts a second rollout from where the first has left the storage', async () => {
    for (const rolloutId of ['one', 'two']) {
      const target = targetOf(`${rolloutId}-{member}`);
      const own = { target, approval: 'none', soakSeconds: 0, finalize: 'auto' } as const;
      const start = { cluster: 'orders', rolloutId, policy: own };
      const run = await a.clusters.start(start);
      expect(await a.clusters.result(run)).toMatchObject({ outcome: 'finalized' });
      expect(await teams.fleet.primaries('orders')).toEqual([targetOf(`${rolloutId}-n2`)]);
      for (const { clusters } of [a, admin])
        expect(await clusters.start(start)).toMatchObject({ fresh: false });
      if (rolloutId === 'one') continue;
      await teams.fleet.kill('control');
      expect(await admin.clusters.start(start)).toMatchObject({ fresh: false });
      await teams.fleet.run(['control']);
    }
  });

  test('repeats its start with the first sources after Temporal has lost it', async () => {
    const own = { ...policy, approval: 'none', finalize: 'auto' } as const;
    const start = { cluster: 'billing', rolloutId: 'lost', policy: own };
    await b.clusters.result(await b.clusters.start(start));
    const { status } = await b.clusters.status('billing');
    await teams.fleet.killAll();
    await teams.fleet.restartServer({ emptied: true });
    await teams.fleet.run([...teams.fleet.processes, 'api']);
    [a, b] = [await planeOf('a'), await planeOf('b')];
    const again = await b.clusters.start(start);
    expect(await b.clusters.result(again)).toMatchObject({ outcome: 'finalized' });
    const { status: repeated } = await b.clusters.status(again);
    expect(repeated?.rollout.members).toEqual(status?.rollout.members);
  });

  test('starts although its agent restarts, and is audited by its own name', async () => {
    const refusals = () => teams.store.audit.page({ action: 'request.refused', limit: 100 });
    await teams.fleet.kill('m1');
    const started = a.clusters.start({ cluster: 'idle', policy });
    await expect
      .poll(refusals)
      .toContainEqual(expect.objectContaining({ outcome: 'failed: auth.undecided' }));
    await teams.fleet.run(['m1']);
    expect(await started).toMatchObject({ fresh: true });
    await untilWaiting('idle', 'approval');
    const user = teams.user('Zoë Ågren', 'a');
    expect(await teams.call(user, 'POST /v1/clusters/idle/approve', {})).toMatchObject({
      status: 202,
    });
    await untilWaiting('idle', 'finalize');
    const [line] = await teams.store.audit.page({ by: 'Zoë Ågren', limit: 1 });
    expect(line).toMatchObject({ by: 'Zoë Ågren (signed in by the proxy)' });
  });
});
