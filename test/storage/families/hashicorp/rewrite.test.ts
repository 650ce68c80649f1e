import { execFileSync } from 'node:child_process';
import { mkdir, readFile, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { belowThreshold } from '../../../../core/migration/compaction.ts';
import { boltDatabase } from '../../../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import {
  BucketWalk,
  digestBolt,
} from '../../../../storage/families/hashicorp/bbolt/bucket-walk.ts';
import { liveBytes, measureBolt } from '../../../../storage/families/hashicorp/bbolt/live-bytes.ts';
import { valueBytes } from '../../../../storage/families/hashicorp/bbolt/pages.ts';
import { rewriteBolt } from '../../../../storage/families/hashicorp/bbolt/rewrite-file.ts';
import { sampledBytes } from '../../../../storage/families/hashicorp/bbolt/sampled-bytes.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { allocatedBytes } from '../../../../storage/files/disk-usage.ts';
import { copyState } from '../../../../storage/image/copy-state.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { missing } from '../../../setup/toolchain.ts';
import { opened, oracle, scratch } from './raft-directories.ts';
import { writeItems } from './vault-db-file.ts';

const walking = <Result>(path: string, work: (walk: BucketWalk) => Promise<Result>) =>
  withBoltFile(files, path, (file) => work(new BucketWalk(file, async () => {})));

async function rewrite(source: string, target: string): Promise<void> {
  const handle = await files.open(target, 'create-exclusive');
  await walking(source, (walk) => rewriteBolt(walk, handle));
  await handle.close();
}

const compare = (one: string, other: string) =>
  boltDatabase.compare?.({ files, path: one }, { files, path: other }, async () => {});

const du = (path: string) => allocatedBytes(files, [path]);

describe.skipIf(missing('go'))('a file that bbolt wrote [CUT-17]', () => {
  test.each([
    { what: 'many leaves', count: 60_000, size: 3000, keep: 2 },
    { what: 'values that fill half a leaf', count: 2000, size: 16_400, keep: 4 },
    { what: 'large values', count: 40, size: 2_000_000, keep: 4 },
  ])('with $what keeps every bucket, sequence, key and value', async ({ count, size, keep }) => {
    const source = join(await scratch(), 'vault.db');
    const target = `${source}.new`;
    await oracle('fill-buckets', source, count, size, keep);
    await rewrite(source, target);

    const { size: bytes } = await stat(target);
    expect(bytes).toBeLessThan((await stat(source)).size / 2);
    const estimate = await withBoltFile(files, source, liveBytes);
    expect(Math.abs(estimate / bytes - 1.02)).toBeLessThanOrEqual(0.02);
    let walked = 0;
    const pace = async (read: number) => void (walked += read);
    await withBoltFile(files, source, (file) => digestBolt(new BucketWalk(file, pace)));
    const sampled = await withBoltFile(files, source, sampledBytes);
    expect(Math.abs(sampled / walked - 1)).toBeLessThan(0.2);
    const proven = await walking(source, digestBolt);
    expect(proven).toMatchObject({ buckets: 10, keys: count / keep + 906 });
    expect(await walking(target, digestBolt)).toEqual(proven);
    expect(await compare(target, source)).toEqual(proven);
    for (const path of [source, target]) {
      expect(await oracle('digest-buckets', path)).toBe(proven.digest);
    }
  });

  test('with random keys has bbolt’s digest, also from a cold cache, until it is cut short', async () => {
    const path = join(await scratch(), 'vault.db');
    await oracle('scatter', path, 10_000, 800);
    await rewrite(path, `${path}.new`);
    execFileSync('sh', ['-c', 'sync "$0" && dd if="$0" iflag=nocache count=0 status=none', path]);
    const { digest } = await walking(path, digestBolt);
    expect(await oracle('digest-buckets', `${path}.new`)).toBe(digest);
    const cut = withBoltFile(files, path, (file) =>
      digestBolt(new BucketWalk(file, () => truncate(path, 4_000_000))),
    );
    await expect(cut).rejects.toThrow('the file ends within page');
  });

  test('differs from its copy after one changed bit in any part, in either order [EQ-3]', async () => {
    const path = join(await scratch(), 'vault.db');
    const [copy, changed] = [`${path}.new`, `${path}.changed`];
    await oracle('scatter', path, 10_000, 800);
    await rewrite(path, copy);
    const ends = await walking(copy, async (walk) => {
      const found: number[] = [];
      const [bucket] = (await walk.file.buckets()).values();
      for await (const leaves of bucket ? walk.leaves(bucket) : []) {
        for (const leaf of leaves.filter((one) => valueBytes(one, one.count - 1) > 0))
          found.push(leaf.page * walk.file.meta.pageSize + leaf.used - 1);
      }
      return found;
    });
    for (const at of [0, ends.length >> 1, -1].map((i) => ends.at(i) ?? -1)) {
      const bytes = await readFile(copy);
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
      await writeFile(changed, bytes);
      expect([await compare(path, changed), await compare(changed, path)]).toEqual([null, null]);
    }
  });

  test.each(['000000001', '000000003', '000000004'])(
    'is damaged if the third key of a leaf becomes %s',
    async (key) => {
      const path = join(await scratch(), 'vault.db');
      await oracle('fill-buckets', path, 9, 10, 1);
      await writeFile(
        path,
        (await readFile(path, 'latin1')).replaceAll('000000002', key),
        'latin1',
      );
      await expect(walking(path, digestBolt)).rejects.toThrow('out of order');
    },
  );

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

async function importLog(source: string, target: string): Promise<void> {
  const staging = await defaultFamilies().stage(defaultFamilies().expand(target), { files });
  await opened(source, (instance) => copyState(instance, staging, {}));
  await staging.publish();
  await staging.close();
}

describe.skipIf(missing('go'))('the size of a copy', () => {
  test.each([
    { count: 20_000, size: 800 },
    { count: 2000, size: 9000 },
  ])('of $count keys grows as after bbolt.Compact [SPACE-3]', async ({ count, size }) => {
    const source = join(await scratch(), 'vault.db');
    const [ours, theirs] = [`${source}.ours`, `${source}.theirs`];
    await oracle('scatter', source, count, size);
    await rewrite(source, ours);
    await oracle('compact', source, theirs);
    for (const added of [0, count / 20, count / 5]) {
      for (const path of [ours, theirs]) await oracle('scatter', path, added, size);
      expect((await du(ours)) / (await du(theirs))).toBeLessThan(1.03);
      const { liveBytes: usedBytes, refilledBytes } = await withBoltFile(files, ours, measureBolt);
      const space = { usedBytes, refilledBytes, reclaimableBytes: (await du(ours)) - usedBytes };
      expect(belowThreshold(space, '10%')).toContain('below the threshold');
    }
  });

  test('of a log grows as after bbolt.Compact while its entries are replaced [SPACE-3]', async () => {
    const root = await scratch();
    const [source, ours, theirs] = [`${root}/source`, `${root}/ours`, `${root}/theirs`];
    await oracle('fill', 'boltdb', source, 10_000, 400);
    await importLog(`boltdb://${source}`, `boltdb://${ours}`);
    await mkdir(theirs);
    await oracle('compact', `${source}/raft.db`, `${theirs}/raft.db`);
    for (const count of [500, 9500]) {
      for (const path of [ours, theirs]) {
        await oracle('fill', 'boltdb', path, count, 400);
        await oracle('delete', 'boltdb', path, 1, count);
      }
      expect((await du(ours)) / (await du(theirs))).toBeLessThan(1.03);
    }
  });

  test.each(['boltdb', 'wal'])('of uneven entries in %s is known [SPACE-1]', async (format) => {
    const root = await scratch();
    for (const [count, size] of [
      [12_000, 90],
      [20, 262_144],
      [200, 17_000],
      [9000, 30],
    ] as const) {
      await oracle('fill', format, `${root}/source`, count, size);
    }
    const uris = defaultFamilies().expand(`${format}://${root}/source`);
    for (const to of ['boltdb', 'wal']) {
      const bound = await defaultFamilies().familyOf(uris).compactedBytes?.(uris, { files }, to);
      await importLog(uris.log, `${to}://${root}/${to}`);
      expect(Math.abs((bound ?? 0) / (await du(`${root}/${to}`)) - 1.02)).toBeLessThanOrEqual(0.02);
    }
  });

  test.each([900, 1400, 2100, 5000, 32_768])(
    'with keys of %i bytes is not underestimated [SPACE-1]',
    async (length) => {
      const path = join(await scratch(), 'vault.db');
      const items = Array.from({ length: 700 }, (_, i) => ({
        key: String(1000 + i).padEnd(length),
        value: Buffer.alloc(10),
      }));
      await writeItems(files, path, items);
      await rewrite(path, `${path}.new`);
      const ratio = (await withBoltFile(files, path, liveBytes)) / (await stat(`${path}.new`)).size;
      expect(ratio).toBeGreaterThanOrEqual(1);
      expect(ratio).toBeLessThan(1.1);
    },
  );

  test('is known although bbolt reuses pages between the reads [SPACE-1]', async () => {
    const path = join(await scratch(), 'vault.db');
    await oracle('scatter', path, 10_000, 800);
    const before = await withBoltFile(files, path, liveBytes);
    let [reads, writing] = [0, Promise.resolve('')];
    const during = await withBoltFile(files, path, (file) => {
      const read = file.handle.read.bind(file.handle);
      file.handle.read = async (...args) => {
        const nth = (reads += 1);
        if (nth % 100 === 0 && nth < 600)
          writing = writing.then(() => oracle('scatter', path, nth, 800));
        await writing;
        return read(...args);
      };
      return liveBytes(file);
    });
    expect(reads).toBeGreaterThan(500);
    expect(during).toBeGreaterThan(before);
    expect(during).toBeLessThan(1.02 * (await withBoltFile(files, path, liveBytes)));
  });
});
