import { mkdtemp, readdir, readFile, readlink, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import koffi from 'koffi';
import { expect, onTestFinished, test } from 'vitest';

import { hugePage, hugePageBytes } from '../../../storage/bulk/aligned-memory.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';

test('their memory is one whole huge page', () => {
  const page = hugePage();
  expect(page.length).toBe(hugePageBytes);
  expect(koffi.address(page) % BigInt(hugePageBytes)).toBe(0n);
});

test('one that the file system refuses goes through the cache, and leaves nothing open', async () => {
  const root = await realpath(await mkdtemp(join(tmpdir(), 'direct-writes-')));
  onTestFinished(() => rm(root, { recursive: true }));
  const path = join(root, 'file');
  const file = await nodeFileLayer.open(path, 'create', { direct: true });
  const { descriptor } = file;
  await file.write(Buffer.from('no whole block'), 0);
  // A sync that was begun before may still need it.
  expect(await readlink(`/proc/self/fd/${descriptor}`)).toBe(path);
  await file.close();
  expect(await readFile(path, 'utf8')).toBe('no whole block');
  const open = await readdir('/proc/self/fd');
  const paths = await Promise.all(
    open.map((fd) => readlink(`/proc/self/fd/${fd}`).catch(() => '')),
  );
  expect(paths).not.toContain(path);
});
