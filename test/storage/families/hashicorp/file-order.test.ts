/** A `vault.db` that is not cached is copied and proven in the order of the file [CUT-17]. */
import {
  chmodSync,
  chownSync,
  fstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';

import { hasCode } from '../../../../core/errors.ts';
import type { Pace } from '../../../../storage/external-database.ts';
import { boltDatabase } from '../../../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import { BucketWalk } from '../../../../storage/families/hashicorp/bbolt/bucket-walk.ts';
import { compareContents } from '../../../../storage/families/hashicorp/bbolt/contents.ts';
import { FileOrderWalk } from '../../../../storage/families/hashicorp/bbolt/file-order-walk.ts';
import { rewriteBolt } from '../../../../storage/families/hashicorp/bbolt/rewrite-file.ts';
import { SummaryWalk } from '../../../../storage/families/hashicorp/bbolt/summary-walk.ts';
import type { FileLayer } from '../../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { SparingReads } from '../../../../storage/files/sparing-reads.ts';
import { cloudDisk } from '../../../../storage/os/disk-reads.ts';
import { canBeCold, evict } from '../../../setup/cold-files.ts';
import { missing } from '../../../setup/toolchain.ts';
import { damaged, fieldsOf, valueOf } from './bolt-fields.ts';
import { oracle, scratch } from './raft-directories.ts';

const unpaced: Pace = async () => {};

/** Has nested buckets of every kind, and scattered leaves with values up to `size`. */
async function written(pageSize: number, size: number, count = 4000): Promise<string> {
  const path = join(await scratch(), 'vault.db');
  await oracle('create', path, pageSize, 2);
  await oracle('fill-buckets', path, 120, size, 2);
  await oracle('scatter', path, count, 500);
  return path;
}

async function copySorted(
  path: string,
  how: { memoryBytes: number; leafBytes: number },
): Promise<string> {
  const target = await files.open(`${path}.new`, 'create');
  const spill = await files.open(`${path}.scratch`, 'create');
  const sorting = { ...how, gap: 4, scratch: spill, memory: Buffer.alloc(how.memoryBytes) };
  await withBoltFile(files, path, (file) =>
    rewriteBolt(new FileOrderWalk(file, unpaced, sorting), target),
  );
  expect(await spill.size()).toBeGreaterThan(0);
  for (const file of [target, spill]) await file.close();
  return `${path}.new`;
}

/** In file order if it has a `gap`, and otherwise by key. */
function prove(
  copy: string,
  old: string,
  { gap }: { gap?: number },
  pace = unpaced,
): Promise<unknown> {
  return withBoltFile(files, copy, (one) =>
    withBoltFile(files, old, (other) =>
      compareContents(
        new BucketWalk(one, pace),
        gap === undefined ? new BucketWalk(other, pace) : new SummaryWalk(other, pace, { gap }),
      ),
    ),
  ).catch((error: unknown) => (hasCode(error, 'data.corrupt') ? 'refused' : Promise.reject(error)));
}

describe.skipIf(missing('go'))('in file order [CUT-17] [EQ-3]', () => {
  test.each([
    { what: 'one part', pageSize: 4096, size: 3000, memoryBytes: 2 ** 24, leafBytes: 2500 },
    { what: 'many parts', pageSize: 1024, size: 3000, memoryBytes: 2 ** 18, leafBytes: 700 },
    { what: 'a part too large', pageSize: 4096, size: 20_000, memoryBytes: 2 ** 16, leafBytes: 1 },
    { what: 'large leaves', pageSize: 4096, size: 600_000, memoryBytes: 2 ** 20, leafBytes: 9000 },
  ])('a copy with $what has the digest that bbolt finds', async ({ pageSize, size, ...how }) => {
    const path = await written(pageSize, size);
    const copy = await copySorted(path, how);
    const read = [0, 0];
    const counting =
      (i: number): Pace =>
      async (bytes) =>
        void (read[i] = (read[i] ?? 0) + bytes);
    const proven = await prove(copy, path, { gap: 4 }, counting(0));
    expect(proven).toEqual(await prove(copy, path, {}, counting(1)));
    expect(read[0]).toBe(read[1]);
    for (const file of [path, copy])
      expect(proven).toMatchObject({ digest: await oracle('digest-buckets', file) });
  });

  test('no damage to any field is proven unless the reader by key proves it too', async () => {
    const path = await written(1024, 600, 500);
    const copy = await copySorted(path, { memoryBytes: 2 ** 20, leafBytes: 700 });
    const file = readFileSync(path);
    const fields = fieldsOf(file);
    const outcomes = new Map<unknown, number>();
    for (const [seed, name] of [...new Set(fields.map((field) => field.name))].entries()) {
      const same = fields.filter((field) => field.name === name);
      const anyOf = fc.nat(same.length - 1).map((i) => same[i] as (typeof same)[number]);
      const cases = anyOf.chain((field) => {
        const old = valueOf(file, field);
        const other = anyOf.map((one) => valueOf(file, one));
        return fc.tuple(
          fc.constant(field),
          fc.oneof(fc.constantFrom(0n, old - 1n, old + 1n), other),
        );
      });
      for (const [field, value] of fc.sample(cases, { seed, numRuns: 20 })) {
        writeFileSync(path, damaged(file, field, value, true));
        const found = await prove(copy, path, { gap: 4 });
        const outcome = found === null || found === 'refused' ? found : 'proven';
        outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
        if (outcome === 'proven')
          expect(await prove(copy, path, {}), `${name} at ${field.at} is ${value}`).toEqual(found);
      }
    }
    expect(
      Math.min(...[null, 'refused', 'proven'].map((one) => outcomes.get(one) ?? 0)),
    ).toBeGreaterThan(20);
  });

  test('one changed bit in a value, or one more key, is a difference', async () => {
    const path = await written(4096, 3000);
    const copy = await copySorted(path, { memoryBytes: 2 ** 20, leafBytes: 2500 });
    const file = readFileSync(path);
    const fields = fieldsOf(file);
    const values = fields.filter(({ name }, i) => {
      const size = fields[i - 1];
      return name === 'leaf key' && size !== undefined && valueOf(file, size) > 400n;
    });
    for (const { at } of [0, values.length >> 1, -1].flatMap((i) => values.at(i) ?? [])) {
      const last = { name: 'value', at: at + 400, bytes: 1 };
      writeFileSync(path, damaged(file, last, valueOf(file, last) ^ 1n));
      expect(await prove(copy, path, { gap: 4 })).toBeNull();
    }
    writeFileSync(path, file);
    await oracle('scatter', path, 1, 10);
    expect(await prove(copy, path, { gap: 4 })).toBeNull();
  });
});

async function compareCold(path: string): Promise<unknown> {
  evict(path);
  const copy = { files, path: `${path}.new`, isCopy: true };
  return boltDatabase.compare?.(copy, { files, path }, unpaced);
}

async function onDisk(): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-cold-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'vault.db');
  await oracle('scatter', path, 30_000, 800);
  await oracle('expire', path, 50);
  return path;
}

describe.skipIf(missing('go') || !canBeCold())('a file on a disk [CUT-17]', () => {
  /** Proves the copy, and returns what the scratch file was like while it was open. */
  async function compact(
    path: string,
    { hasRoom = true, isFull = false } = {},
  ): Promise<object | null> {
    let seen: object | null = null;
    const watched: FileLayer = {
      ...files,
      openScratch: async (beside) => {
        const file = await (isFull
          ? files.open('/dev/full', 'read-write')
          : files.openScratch?.(beside));
        const { uid, gid, mode, nlink } = fstatSync(file?.descriptor ?? -1);
        seen = { uid, gid, mode, nlink, names: readdirSync(dirname(path)).toSorted() };
        return file ?? null;
      },
    };
    const target = await files.open(`${path}.new`, 'create');
    await boltDatabase.rewrite({ files: watched, path }, unpaced, target, () => hasRoom);
    await target.close();
    expect(await compareCold(path)).toEqual(await boltDatabase.digest({ files, path }, unpaced));
    return seen;
  }

  test('gets a scratch file without a name, with its own owner and mode, only if it is cold', async () => {
    const path = await onDisk();
    chmodSync(path, 0o640);
    if (process.getuid?.() === 0) chownSync(path, 65_534, 65_533);
    expect(await compact(path)).toBeNull();
    evict(path);
    const { uid, gid, mode } = statSync(path);
    const names = ['vault.db', 'vault.db.new'];
    expect(await compact(path)).toEqual({ uid, gid, mode, nlink: 0, names });
  });

  test('is copied by key if the scratch file does not fit, or finds the disk full', async () => {
    const path = await onDisk();
    evict(path);
    expect(await compact(path, { hasRoom: false })).toBeNull();
    evict(path);
    expect(await compact(path, { isFull: true })).not.toBeNull();
  });

  test('is proven by key if a branch has a key that only separates its children', async () => {
    const path = await onDisk();
    await compact(path);
    const file = readFileSync(path);
    const [size] = fieldsOf(file).filter(({ name }) => name === 'branch key size');
    if (size === undefined) throw new Error('the file has no branch');
    writeFileSync(path, damaged(file, size, valueOf(file, size) - 1n));
    expect(await prove(`${path}.new`, path, { gap: 4 })).toBe('refused');
    expect(await compareCold(path)).toEqual(await boltDatabase.digest({ files, path }, unpaced));
  });

  test('is not replaced by a copy that has lost a page', async () => {
    const path = await onDisk();
    await compact(path);
    const copy = Buffer.concat([readFileSync(`${path}.new`), Buffer.alloc(4096)]);
    const end = fieldsOf(copy).find(({ name }) => name === 'newer meta end');
    if (end === undefined) throw new Error('the file has no meta page');
    writeFileSync(`${path}.new`, damaged(copy, end, valueOf(copy, end) + 1n, true));
    await expect(compareCold(path)).rejects.toThrow('neither in use nor free');
  });

  test('is expected to take a fraction of the reads in file order, and none if it is cached', async () => {
    const path = await onDisk();
    const none = { requests: 0, bytes: 0 };
    expect(await boltDatabase.rewriteWork?.({ files, path })).toMatchObject({
      copy: none,
      proof: none,
      scratch: null,
    });
    evict(path);
    const work = await boltDatabase.rewriteWork?.({ files, path });
    expect(work?.copy.requests).toBeGreaterThan(3 * (work?.proof.requests ?? Infinity));
  });

  test('leaves most of a slow disk to its server while a preflight reads it [ROLL-2]', async () => {
    const path = await onDisk();
    evict(path);
    const file = await new SparingReads(files).files.open(path, 'read');
    onTestFinished(() => file.close());
    const [count, beganMs] = [320, performance.now()];
    // Backwards, so that the kernel does not read ahead.
    const positions = Array.from({ length: count }, (_, i) => (count - i) * 16_384);
    await Promise.all(positions.map((at) => file.read(Buffer.alloc(4096), 0, 4096, at)));
    const perSecond = (1000 * count) / (performance.now() - beganMs);
    expect(perSecond).toBeLessThan(cloudDisk.readsPerSecond / 2);
  });
});
