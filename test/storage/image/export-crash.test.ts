import { expect, test } from 'vitest';

import type { Instance } from '../../../storage/contracts.ts';
import { fileSink } from '../../../storage/image/image-sink.ts';
import { fileBytes } from '../../../storage/image/image-source.ts';
import { exportImage, verifyImage } from '../../../storage/image/transfer-image.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { everyCrash } from '../../../storage/testing/every-crash.ts';
import { sampleInstance } from './sample-state.ts';
import { seed } from '../../setup/sampling.ts';

const path = '/images/a.image';

test('a crash at any operation of an export leaves no image or the whole one, and the next export works [BOOT-4]', async () => {
  const source = await sampleInstance({ entries: 50 });
  const { root } = await exportedDigest(source);
  const operations = await everyCrash({
    seed,
    prepare: async (files) => {
      await files.makeDirectory('/images');
      await files.syncDirectory('/');
    },
    run: async (files) => {
      await exportImage(source, await fileSink(files, path), { sourceFormatVersion: '1' });
    },
    check: async (survivor, { ended }) => {
      const found = await survivor.stat(path);
      if (ended && found === null) throw new Error(`seed ${seed}: a finished export is gone`);
      if (found === null) {
        await exportImage(source, await fileSink(survivor, path), { sourceFormatVersion: '1' });
      }
      const { digest } = await verifyImage(fileBytes(survivor, path));
      if (digest.root !== root) throw new Error(`seed ${seed}: it is another state`);
      const names = await survivor.list('/images');
      if (found === null && names.length !== 1) throw new Error(`left over: ${names.join()}`);
    },
  });
  expect(operations).toBeGreaterThan(5);
});

async function failingSink(operation: 'sync' | 'rename') {
  const files = new CrashFileLayer();
  await files.makeDirectory('/images');
  const sink = await fileSink(files, path);
  files.failAt({ operation, code: 'EIO', nth: 1 });
  return { files, sink };
}

test.each(['sync', 'rename'] as const)(
  'nothing is left of a long image whose first %s fails [LOG-8]',
  async (operation) => {
    const { files, sink } = await failingSink(operation);
    await sink.write(Buffer.alloc(9 * 1024 * 1024));
    await expect(sink.finish()).rejects.toMatchObject({ code: 'EIO' });
    await sink.abort();
    expect(await files.list('/images')).toEqual([]);
  },
);

test('an image is not written to its end after a sync has failed', async () => {
  const { sink } = await failingSink('sync');
  const writeAll = async () => {
    for (let i = 0; i < 20; i += 1) await sink.write(Buffer.alloc(1024 * 1024));
  };
  await expect(writeAll()).rejects.toMatchObject({ code: 'EIO' });
  await sink.abort();
});

async function exportedDigest(source: Instance): Promise<{ root: string }> {
  const sink = { write: async () => {}, finish: async () => {}, abort: async () => {} };
  return (await exportImage(source, sink, { sourceFormatVersion: '1' })).digest;
}
