import type { AddressInfo } from 'node:net';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createApiServer, type ApiServer } from '../../api/api-server.ts';
import { roles } from '../../control/store/token-table.ts';
import type { TemporalServer } from '../../worker/dev/temporal-server.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';
import { ApiProcess } from './api-process.ts';
import { documentedRoles } from './documented-roles.ts';

describe.skipIf(missing('temporal'))('roles', () => {
  let api: ApiProcess;
  let temporal: TemporalServer;
  let server: ApiServer;
  let closeServer: () => Promise<void>;

  beforeAll(async () => {
    temporal = await startTestServer();
    api = await ApiProcess.start(temporal, { requestsPerMinute: 100_000 });
    // A control worker quickly answers requests about a machine, because no agent is connected.
    await api.startControl();
    // The same server runs in this process too, so that the test can list its routes.
    const client = await connectClient(temporal);
    const { store } = api;
    const options = { temporal: client, address: temporal.address, store } as const;
    server = await createApiServer({ ...options, authentication: 'tokens', perMinute: 100_000 });
    await server.app.listen({ host: '127.0.0.1', port: 0 });
    closeServer = async () => {
      await server.app.close();
      await client.connection.close();
    };
  });

  afterAll(async () => {
    await closeServer();
    await api.close();
    await temporal.kill();
  });

  test('every route accepts its role and the higher ones, and refuses all others', async () => {
    const { port } = server.app.server.address() as AddressInfo;
    const past = Date.now() - 1;
    const tokens: [string, string | null][] = [
      ['none', null],
      ['unknown', `qs_${'a'.repeat(43)}`],
      ['expired', await api.token('admin', past)],
    ];
    for (const role of roles) tokens.push([role, await api.token(role)]);
    const rank = (name: string | undefined) => roles.findIndex((role) => role === name);
    const wrong: string[] = [];
    for (const { method, url, role } of server.routes) {
      const asked = tokens.map(async ([who, token]) => {
        const refused = rank(who) === -1 ? 401 : 403;
        const allowed = role === 'public' || (rank(who) >= rank(role) && rank(who) !== -1);
        const status = await statusOf(port, { method, url, token });
        const right = allowed ? status !== 401 && status !== 403 : status === refused;
        if (!right) wrong.push(`${method} ${url} as ${who}: ${status}`);
      });
      await Promise.all(asked);
    }
    expect(wrong).toEqual([]);
    expect(server.routes.length).toBeGreaterThan(20);
  });

  test('starting a run without approvals needs the role approve, but its dry run does not', async () => {
    const operator = await api.token('operate');
    const approver = await api.token('approve');
    const target = 'rocksdb:///data/{member}';
    const source = 'local:///data/a';
    const cluster = `roles${process.pid}`;
    const starts = [
      ['migrations', ['none'], { host: 'away', source, target: 'rocksdb:///data/b' }],
      ['clusters', ['none'], { cluster: 'not-there' }],
      ['fleets', ['none', 'per-wave'], { fleet: 'not-there' }],
    ] as const;
    const seen: Record<string, string> = {};
    for (const [path, asking, given] of starts) {
      const ofReplica = path === 'migrations';
      const approvals = ofReplica ? ['none', 'manual'] : ['none', 'per-cluster', 'per-wave'];
      for (const approval of approvals) {
        const body = ofReplica
          ? { ...given, policy: { approval }, replica: { cluster, member: approval } }
          : { ...given, policy: { approval, target } };
        const ask = (token: string, query: string) =>
          api.problem('POST', `/v1/${path}${query}`, { body, token });
        const refused = await ask(operator, '');
        seen[`${path} ${approval}`] = `${refused.status}`;
        if (asking.some((one) => one === approval)) {
          expect(refused.body).toMatchObject({ code: 'auth.approval', status: 403 });
          expect(refused.body.detail).toContain(`policy.approval "${approval}"`);
          expect(refused.body.detail).toContain(
            'role approve or higher, and the token has operate',
          );
        }
        expect((await ask(approver, '')).status).not.toBe(403);
        expect((await ask(operator, '?dryRun=true')).status).not.toBe(403);
      }
    }
    // A start that passes the role check gets 400 without an inventory. A replica needs none.
    expect(seen).toEqual({
      'migrations none': '403',
      'migrations manual': '202',
      'clusters none': '403',
      'clusters per-cluster': '400',
      'clusters per-wave': '400',
      'fleets none': '403',
      'fleets per-cluster': '400',
      'fleets per-wave': '403',
    });
    // The audit log has no line for a refused start.
    const { body } = await api.get('/v1/audit?action=migration.start&limit=10');
    const lines = body['items'] as { readonly role: string; readonly outcome: string | null }[];
    expect(lines.filter(({ outcome }) => outcome === null).map(({ role }) => role)).toEqual([
      'approve',
      'operate',
      'approve',
    ]);
  });

  test('a dry run of an apply needs only the role view, which is refused a real apply', async () => {
    const body = { content: 'freezes: { all: { reason: a test } }' };
    const statuses = ['?dryRun=true', '', '?dryRun=false', '?dryRun=true&dryRun=false'].map(
      async (query) =>
        (await api.change('POST', `/v1/apply${query}`, { body, token: await api.token('view') }))
          .status,
    );
    expect(await Promise.all(statuses)).toEqual([202, 403, 403, 403]);
    expect((await api.get('/v1/freezes')).body['items']).toEqual([]);
  });

  test('every route declares the role that docs/reference/api.md lists for it', async () => {
    const documented = [...(await documentedRoles())].map((row) => row.join(' '));
    const routes = server.routes
      .filter(({ method, url }) => method !== 'HEAD' && !url.startsWith('/docs/'))
      .map(({ method, url, role }) => {
        const path = url.replaceAll(/:(\w+)/g, '{$1}');
        return `${method} ${path} ${role ?? 'NO ROLE'}`;
      });
    expect(documented.toSorted()).toEqual(routes.toSorted());
  });

  test('a revoked token is refused at once, with the same message as any other invalid token', async () => {
    const token = await api.token('admin');
    expect((await api.get('/v1/hosts', { token })).status).toBe(200);
    const id = (await api.store.tokens.verify(token))?.id ?? '';
    await api.store.tokens.revoke(id);
    const refused = await Promise.all(
      [token, `qs_${'b'.repeat(43)}`, 'nonsense', null].map((given) =>
        api.problem('GET', '/v1/hosts', { token: given }),
      ),
    );
    const said = refused.map(({ body }) => JSON.stringify({ ...body, instance: '' }));
    expect(new Set(said).size).toBe(1);
    expect(refused[0]?.body).toMatchObject({ status: 401, code: 'auth.refused' });
    expect(refused[0]?.headers.get('www-authenticate')).toBe('Bearer');
  });

  test('with authentication off, the API listens only on loopback and prints a warning', async () => {
    await expect(
      ApiProcess.start(temporal, { authentication: 'off', listen: '0.0.0.0:0' }),
    ).rejects.toThrow(/usage.invalid.*only on the loopback interface/);
    const open = await ApiProcess.start(temporal, { authentication: 'off' });
    try {
      expect(open.output).toContain('NO TOKEN');
      expect((await open.get('/v1/hosts', { token: null })).status).toBe(200);
    } finally {
      await open.close();
    }
  });
});

/** Sends a request without a body for an unknown replica, and returns the response's status. */
async function statusOf(
  port: number,
  asked: { readonly method: string; readonly url: string; readonly token: string | null },
): Promise<number> {
  const path = asked.url.replaceAll(/:\w+/g, '1').replace('*', 'index.css');
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    method: asked.method,
    ...(asked.token !== null && { headers: { authorization: `Bearer ${asked.token}` } }),
  });
  await response.body?.cancel();
  return response.status;
}
