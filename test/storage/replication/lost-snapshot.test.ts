import { expect, test } from 'vitest';

import { localFamily as local } from '../../../storage/families/local/family.ts';
import { removeTree } from '../../../storage/files/durable-files.ts';
import { openPair } from '../../../storage/replication/open-pair.ts';
import { defaultWindow } from '../../../storage/replication/pair-window.ts';
import { Watermark } from '../../../storage/replication/recovery/watermark.ts';
import { appendOf, snapshotOf } from '../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';

const files = new CrashFileLayer(1);

async function serve(name: string, mode: 'create' | 'read-write') {
  const primary = await local.open(local.expand(`local:///${name}`), mode, { files });
  const watermark = await Watermark.open(files, `/${name}-watermark`);
  const { instance } = await openPair({
    primary,
    mirror: null,
    limits: { primary: local.limits, mirror: null },
    watermark,
    window: defaultWindow,
    policy: { onFailure: 'fail', limitMs: null },
    detached: () => Promise.reject(new Error('not expected')),
  });
  return { instance, watermark };
}

test('a snapshot that was acknowledged and is gone: the replica is refused [FAM-11] [DUAL-5]', async () => {
  const { instance } = await serve('lost', 'create');
  await applyToInstance(instance, appendOf(0n, 9));
  await applyToInstance(instance, { snapshot: snapshotOf(7n, 'a') });
  await applyToInstance(instance, { truncate: { firstKept: 8n } });
  await instance.close();
  await (await serve('lost', 'read-write')).instance.close();
  await removeTree(files, '/lost/snapshot');
  await expect(serve('lost', 'read-write')).rejects.toMatchObject({
    code: 'data.corrupt',
    message: expect.stringContaining('is not at index 7 or later (there is none)'),
  });
});

test('a log that its own library has cut without a snapshot here is known as such [DUAL-5]', async () => {
  const { instance, watermark } = await serve('cut', 'create');
  await applyToInstance(instance, appendOf(0n, 9));
  expect(watermark.isStored).toBe(false);
  await applyToInstance(instance, { truncate: { firstKept: 8n } });
  expect(watermark.isStored).toBe(true);
  await instance.close();
});
