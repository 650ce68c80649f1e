import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { HttpControlPlane } from '../../client/http/http-control-plane.ts';
import type { Inventory } from '../../schemas/inventory.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { ApiProcess } from './api-process.ts';

const path = '/v1/inventory';

function inventoryOn(host: string): Inventory {
  const members = { n1: { host, source: 'local:///data/a' } };
  return { version: 1, machines: {}, clusters: { kv: { labels: {}, members } } };
}

describe.skipIf(missing('temporal'))('an inventory that two people edit', () => {
  let api: ApiProcess;

  beforeAll(async () => {
    api = await ApiProcess.start(await sharedTemporal());
  });

  afterAll(() => api.close());

  const put = (host: string, tag: string) =>
    api.problem('PUT', path, { body: inventoryOn(host), headers: { 'if-match': tag } });

  test('is replaced under its ETag alone, by whoever was first', async () => {
    expect((await put('m1', '*')).body).toMatchObject({ status: 412, code: 'inventory.changed' });
    const creation = { body: inventoryOn('m1'), headers: { 'if-none-match': '*' } };
    const first = await api.change('PUT', path, creation);
    const again = await api.problem('PUT', path, { ...creation, body: inventoryOn('m9') });
    expect(again.body).toMatchObject({ status: 412, code: 'request.exists' });
    const tag = first.headers.get('etag') ?? '';
    expect((await api.get(path)).headers.get('etag')).toBe(tag);

    const second = await put('m2', `"other", ${tag}`);
    expect(second.status).toBe(202);
    expect((await put('m3', tag)).status).toBe(412);
    expect((await put('m3', `W/${second.headers.get('etag')}`)).status).toBe(412);
    // A client that got no answer sends it again.
    expect((await put('m2', tag)).status).toBe(202);
    expect((await api.get(path)).body).toMatchObject({ revision: 2 });
  });

  test('the same through the typed client', async () => {
    const plane = new HttpControlPlane({ url: api.url, token: await api.token('admin') });
    const { etag } = await plane.presentInventory();
    const condition = { dryRun: false, ifMatch: etag };
    await plane.putInventory(inventoryOn('m4'), condition);
    await expect(plane.putInventory(inventoryOn('m5'), condition)).rejects.toMatchObject({
      code: 'inventory.changed',
    });
  });

  test('is accepted as GET returns it, unless it repeats a cluster', async () => {
    const { body } = await api.get(path);
    const inventory = body['inventory'] as { clusters: object[] };
    for (const same of [body, inventory])
      expect((await api.problem('PUT', path, { body: same })).status).toBe(202);
    const twice = { ...inventory, clusters: [...inventory.clusters, ...inventory.clusters] };
    expect((await api.problem('PUT', path, { body: twice })).status).toBe(400);
    expect((await api.get(path)).body).toEqual(body);
  });

  test('HEAD answers as GET does, without a body; of a stream, too', async () => {
    const [got, headed] = await Promise.all([api.get(path), api.call('HEAD', path)]);
    expect(headed).toMatchObject({ status: 200, text: '' });
    for (const name of ['etag', 'content-type', 'content-length']) {
      expect(headed.headers.get(name)).toBe(got.headers.get(name));
    }
    expect((await api.call('HEAD', '/healthz', { token: null })).status).toBe(200);
    expect((await api.call('HEAD', '/v1/migrations/kv/nobody/events')).status).toBe(404);
  });
});
