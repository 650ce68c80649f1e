/** Who is signed in without a token; no other page of the same browser can act for them. */
import { request } from 'node:http';

import { afterEach, describe, expect, test } from 'vitest';

import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { ApiProcess } from './api-process.ts';

const origin = 'https://quorumshift.example.com';
const user = { 'x-forwarded-user': 'ada' };

describe.skipIf(missing('temporal'))('signed in without a token', () => {
  let api: ApiProcess | null = null;

  afterEach(async () => {
    await api?.close();
    api = null;
  });

  test('by a proxy: its headers count from listed addresses alone; without a role, view', async () => {
    const proxy = (address: string) => ({
      addresses: [address],
      origin,
      userHeader: 'x-forwarded-user',
      roleHeader: 'x-forwarded-role',
    });
    api = await ApiProcess.start(await sharedTemporal(), { proxy: proxy('127.0.0.1') });
    const who = async (headers: Record<string, string>) => {
      const { status, body } = (await api?.get('/v1/identity', { token: null, headers })) ?? {};
      return status === 200 ? `${String(body?.['name'])} ${String(body?.['role'])}` : status;
    };
    expect(await who(user)).toBe('ada view');
    expect(await who({ ...user, 'x-forwarded-role': 'approve' })).toBe('ada approve');
    // The client's own, before the proxy's.
    expect(await who({ ...user, 'x-forwarded-role': 'admin, view' })).toBe('ada view');
    expect(await who({ 'x-forwarded-user': 'root, ada' })).toBe(401);
    expect(await who({ ...user, authorization: 'Bearer nonsense' })).toBe(401);
    expect(await who({})).toBe(401);
    for (const name of ['Ann Lee', 'Zoë Ågren', '李 明']) {
      const inUtf8 = Buffer.from(name).toString('latin1');
      expect(await who({ 'x-forwarded-user': inUtf8 })).toBe(`${name} view`);
    }
    expect(await who({ 'x-forwarded-user': 'Zoë' })).toBe('Zoë view');
    const headers = { 'x-forwarded-user': 'a\tb' };
    expect((await api.get('/v1/identity', { token: null, headers })).body).toMatchObject({
      code: 'auth.proxy-user',
    });

    const role = { ...user, 'x-forwarded-role': 'operate' };
    const pause = (from: Record<string, string>) =>
      api?.problem('POST', '/v1/fleets/none/pause', {
        token: null,
        headers: { ...role, ...from },
        body: {},
      });
    expect((await pause({}))?.body.code).toBe('auth.origin');
    expect((await pause({ origin: 'https://other.example.com' }))?.body.code).toBe('auth.origin');
    expect((await pause({ origin }))?.body.code).toBe('rollout.not-found');

    await api.close();
    api = await ApiProcess.start(await sharedTemporal(), { proxy: proxy('192.0.2.1') });
    expect(await who(user)).toBe(401);
  });

  test('where no token is asked for: only this machine by its own names, and no other page', async () => {
    api = await ApiProcess.start(await sharedTemporal(), { authentication: 'off' });
    const { port, host } = new URL(api.url);
    const ask = (headers: Record<string, string>) =>
      new Promise<number | undefined>((resolve, reject) => {
        const asked = request(
          { port, host: '127.0.0.1', path: '/v1/hosts', headers },
          (response) => {
            response.resume();
            resolve(response.statusCode);
          },
        );
        asked.on('error', reject).end();
      });
    expect(await ask({ host })).toBe(200);
    expect(await ask({ host: `localhost:${port}` })).toBe(200);
    expect(await ask({ host: `localhost:${port}`, origin: `http://localhost:${port}` })).toBe(200);
    expect(await ask({ host: `rebound.example.com:${port}` })).toBe(403);
    expect(await ask({ host, origin: 'https://other.example.com' })).toBe(403);
    expect(await ask({ host, origin: 'null' })).toBe(403);
  });
});
