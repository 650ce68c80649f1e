import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import {
  BucketWalk,
  digestBolt,
} from '../../../../storage/families/hashicorp/bbolt/bucket-walk.ts';
import { liveBytes } from '../../../../storage/families/hashicorp/bbolt/live-bytes.ts';
import { rewriteBolt } from '../../../../storage/families/hashicorp/bbolt/rewrite-file.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { missing } from '../../../setup/toolchain.ts';
import { oracle, scratch } from './raft-directories.ts';

const walking = <Result>(path: string, work: (walk: BucketWalk) => Promise<Result>) =>
  withBoltFile(files, path, (file) => work(new BucketWalk(file, async () => {})));

describe.skipIf(missing('go'))('a file that bbolt wrote [CUT-17]', { timeout: 240_000 }, () => {
  test.each([
    { what: 'many leaves', count: 60_000, size: 3000, keep: 2 },
    { what: 'values that fill half a leaf', count: 2000, size: 16_400, keep: 4 },
    { what: 'large values', count: 40, size: 2_000_000, keep: 4 },
  ])('with $what keeps every bucket, sequence, key and value', async ({ count, size, keep }) => {
    const source = join(await scratch(), 'vault.db');
    const target = `${source}.new`;
    await oracle('fill-buckets', source, count, size, keep);
    const handle = await files.open(target, 'create-exclusive');
    await walking(source, (walk) => rewriteBolt(walk, handle));
    await handle.close();

    const { size: bytes } = await stat(target);
    expect(bytes).toBeLessThan((await stat(source)).size / 2);
    const estimate = await withBoltFile(files, source, liveBytes);
    expect(Math.abs(estimate / bytes - 1.05)).toBeLessThan(0.1);
    const proven = await walking(source, digestBolt);
    expect(proven).toMatchObject({ buckets: 10, keys: count / keep + 906 });
    expect(await walking(target, digestBolt)).toEqual(proven);
    for (const path of [source, target]) {
      expect(await oracle('digest-buckets', path)).toBe(proven.digest);
    }
  });

  test('is damaged if a branch leads a search to the wrong leaf', async () => {
    const path = join(await scratch(), 'vault.db');
    await oracle('fill-buckets', path, 100, 1000, 1);
    const data = await withBoltFile(files, path, async (file) =>
      (await file.buckets()).get('data'),
    );
    const branch = data !== undefined && 'root' in data ? data.root * 4096 : 0;
    const bytes = await readFile(path);
    bytes.write('z', bytes.lastIndexOf('logical', branch + 4000));
    await writeFile(path, bytes);
    await expect(walking(path, digestBolt)).rejects.toThrow('out of order');
  });
});
