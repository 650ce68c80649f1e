/** Every route of the OpenAPI document, with every role and limit. The manual gives the roles. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { roles, type Role } from '../../core/roles.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { documentedRoles } from './documented-roles.ts';
import { TwoTeams, type Answer, type Caller } from './two-teams.ts';

const document: { paths: Record<string, object> } = JSON.parse(
  await readFile('docs/openapi.json', 'utf8'),
);
const routes = Object.entries(document.paths).flatMap(([path, methods]) =>
  Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
);
const required = await documentedRoles();

interface Holder {
  readonly role: Role;
  readonly team: string | null;
  readonly caller: Caller;
}

/** The code of the refusal, for a request about a cluster of team a. */
function expected(route: string, { role, team }: Holder): string | null {
  const least = required.get(route);
  expect(least, route).toBeDefined();
  if (least === 'public' || least === 'view') return null;
  if (roles.indexOf(role) < roles.indexOf(least as Role)) return 'auth.role';
  if (team === null) return null;
  // The request covers everything, or names an unknown freeze.
  if (route.includes('/v1/freezes')) return route.startsWith('POST') ? 'auth.freeze' : null;
  if (!/ \/v1\/(migrations|clusters|plans)\b/.test(route)) return 'auth.limited';
  return team === 'a' ? null : 'auth.cluster';
}

describe.skipIf(missing('temporal'))('every combination of route, role and limit', () => {
  let teams: TwoTeams;
  const holders: Holder[] = [];

  beforeAll(async () => {
    teams = await TwoTeams.start();
    await teams.storeInventory();
    for (const role of roles) {
      for (const team of [null, 'a', 'b']) {
        holders.push({
          role,
          team,
          caller: await teams.token(role, team === null ? null : { team }),
        });
      }
    }
  });

  afterAll(() => teams.close());

  function bodyOf(route: string, cluster: string): object {
    const { policy } = teams;
    const migration = teams.migration(cluster, 'n2');
    const bodies: [RegExp, object][] = [
      [/v1\/(migrations|plans)$/, migration],
      [/v1\/clusters$/, { cluster, policy }],
      [/v1\/fleets$/, { fleet: 'f', policy }],
      [/member}\/approve$/, { proof: { digest: 'a'.repeat(64), generation: 1 } }],
      [/pass-gate$/, { gate: 'a', reason: 'a test' }],
      [/allow$/, { allow: ['low-space'] }],
      [/throttle$/, { bytesPerSecond: 1_000_000 }],
      [/accept$/, { loss: 'source-lost' }],
      [/cluster}\/skip$/, { member: 'n2' }],
      [/fleet}\/skip$/, { cluster }],
    ];
    return { reason: 'test', ...bodies.find(([pattern]) => pattern.test(route))?.[1] };
  }

  function send(route: string, { caller }: Holder, cluster: string): Promise<Answer> {
    const isRead = route.startsWith('GET');
    // A read of an unknown member sends no request to a machine.
    const names: Record<string, string> = { cluster, member: isRead ? 'n9' : 'n2', host: 'm1' };
    const filled = route.replaceAll(/\{(\w+)}/g, (_, name: string) => names[name] ?? '1');
    return teams.call(
      caller,
      filled,
      isRead ? undefined : bodyOf(route.replace(/\?.*/, ''), cluster),
    );
  }

  function rows(sql: string): unknown[] {
    return connect(join(teams.fleet.controlDir, 'control.db'), (db) => {
      const found = db.prepare(sql).raw().all();
      db.close();
      return found;
    });
  }

  async function everything(): Promise<unknown> {
    const runs = ['cluster/orders', 'replica/orders/n2', 'fleet/f'].map(async (id) => {
      const history = await teams.fleet
        .workflow(id)
        .fetchHistory()
        .catch(() => null);
      return history?.events?.filter((one) => one.workflowExecutionUpdateAcceptedEventAttributes)
        .length;
    });
    const tables = ['operation', 'inventory', 'snapshot', 'schedule', 'rollout'];
    return {
      updates: await Promise.all(runs),
      tables: tables.map((table) => rows(`SELECT * FROM ${table}`)),
      record: await teams.fleet.storeOf('orders', 'n2').read(),
    };
  }

  test('every route refuses the roles and teams that the manual excludes, and a refusal changes nothing [AUTH-2]', async () => {
    const operator = holders.find(({ role, team }) => role === 'operate' && team === 'a') as Holder;
    expect(await send('POST /v1/clusters', operator, 'orders')).toMatchObject({ status: 202 });
    await teams.fleet.untilCluster(
      'orders',
      'approval',
      ({ waiting }) => waiting?.kind === 'approval',
    );
    const before = await everything();
    const audited: string[] = [];
    for (const route of routes) {
      for (const holder of holders) {
        const code = expected(route, holder);
        if (code === null) continue;
        const says = { 'auth.cluster': 'cluster orders', 'auth.freeze': 'every team' }[code];
        const detail = expect.stringContaining(says ?? 'role');
        const answer = await send(route, holder, 'orders');
        expect(answer, `${route} ${holder.role} ${holder.team}`).toMatchObject({
          status: 403,
          body: { code, detail },
        });
        if (code !== 'auth.role') audited.push(`failed: ${code}`);
      }
    }
    expect(await everything()).toEqual(before);
    const lines = rows("SELECT outcome FROM audit WHERE action = 'request.refused' ORDER BY seq");
    expect(lines.flat()).toEqual(audited);
    expect(audited.length).toBeGreaterThan(100);
  });

  test.each(['b,a-operators', 'a-operators,b', 'b,oncall'])(
    'a user in the groups %s cannot use team b’s role approve on team a’s clusters [AUTH-2]',
    async (groups) => {
      const holder: Holder = { role: 'approve', team: 'b', caller: teams.user('both', groups) };
      const before = await everything();
      const ofClusters = routes.filter((route) => /^POST .*\{cluster}/.test(route));
      for (const route of ofClusters.filter((one) => required.get(one) === 'approve'))
        expect(await send(route, holder, 'orders'), route).toMatchObject({ status: 403 });
      const unasked = { cluster: 'idle', policy: { ...teams.policy, approval: 'none' } };
      const start = await teams.call(holder.caller, 'POST /v1/clusters', unasked);
      expect(start).toMatchObject({ status: 403 });
      expect(await everything()).toEqual(before);
      const throttle = await send('POST /v1/clusters/{cluster}/throttle', holder, 'orders');
      expect(throttle).toMatchObject({ status: 202 });
      expect(rows("SELECT role FROM audit WHERE action = 'cluster.throttle'").flat()).not.toContain(
        'approve',
      );
    },
  );

  test.runIf(isExhaustive)(
    'every route accepts each caller whose role and team permit the request',
    { timeout: timeLimits.journey },
    async () => {
      for (const route of routes) {
        const isStart = /^POST \/v1\/(migrations|clusters|fleets)$/.test(route);
        for (const holder of holders.filter((one) => expected(route, one) === null)) {
          const { status, body } = await send(
            isStart ? `${route}?dryRun=true` : route,
            holder,
            'idle',
          );
          const about = `${route} ${holder.role} ${holder.team}: ${String(body['detail'])}`;
          expect(isStart ? [202] : [200, 202, 400, 404, 409], about).toContain(status);
        }
      }
    },
  );
});
