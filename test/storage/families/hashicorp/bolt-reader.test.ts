/** Our reader of bbolt files finds what bbolt itself finds, or refuses the file [EQ-3]. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';

import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';

import { hasCode } from '../../../../core/errors.ts';
import type { DatabaseFile, Pace } from '../../../../storage/external-database.ts';
import { boltDatabase } from '../../../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { isExhaustive, seed } from '../../../setup/sampling.ts';
import { timeLimits } from '../../../setup/time-limits.ts';
import { missing } from '../../../setup/toolchain.ts';
import { damaged, fieldsOf, valueOf, type Field } from './bolt-fields.ts';
import { oracle, scratch } from './raft-directories.ts';

const unpaced: Pace = async () => {};

function ourDigest(path: string): Promise<string> {
  return boltDatabase.digest({ files, path }, unpaced).then(
    ({ digest }) => digest,
    (error: unknown) => (hasCode(error, 'data.corrupt') ? 'refused' : Promise.reject(error)),
  );
}

async function rewrite(source: DatabaseFile, copy: DatabaseFile): Promise<void> {
  const target = await files.open(copy.path, 'create-exclusive');
  await boltDatabase.rewrite(source, unpaced, target);
  await target.close();
}

/** bbolt looks up every key of the file and of its copy, and checks and changes the copy. */
async function expectReadAsByBolt(path: string): Promise<void> {
  const expected = await oracle('read-buckets', path);
  expect(await ourDigest(path)).toBe(expected);
  const [source, copy] = [
    { files, path },
    { files, path: `${path}.new`, isCopy: true },
  ];
  await rewrite(source, copy);
  expect(await boltDatabase.compare?.(copy, source, unpaced)).toMatchObject({ digest: expected });
  expect(await oracle('digest-buckets', copy.path)).toBe(expected);
  // The oracle has added a key to each bucket.
  expect(await boltDatabase.compare?.({ files, path: copy.path }, source, unpaced)).toBeNull();
}

async function written(pageSize: number, count: number, size: number): Promise<string> {
  const path = join(await scratch(), 'vault.db');
  await oracle('create', path, pageSize, 2);
  await oracle('fill-buckets', path, count, size, 2);
  return path;
}

function named(fields: readonly Field[], name: string): Field[] {
  return fields.filter((field) => field.name === name);
}

const timeout = isExhaustive ? timeLimits.exhaustive : timeLimits.test;

describe.skipIf(missing('go'))('the reader of bbolt files [EQ-3]', { timeout }, () => {
  test('finds what bbolt finds in random files, and in their copies', async () => {
    const root = await scratch();
    for (let n = 0; n < (isExhaustive ? 1000 : 40); n += 1) {
      const path = join(root, `${seed + n}.db`);
      await oracle('random', path, seed + n);
      await expectReadAsByBolt(path);
    }
  });

  test.each([
    ...[1, 2, 4, 8, 16, 32, 64, 128].map((kib) => [kib * 1024, 3000, 3000] as const),
    [4096, 12, 6_000_000] as const,
  ])(
    'has bbolt’s digest with pages of %i and %i values up to %i',
    async (pageSize, count, size) => {
      const path = await written(pageSize, count, size);
      await oracle('scatter', path, 2000, 500);
      await expectReadAsByBolt(path);
    },
  );

  test('reads buckets that are nested 31 deep, and refuses 32', async () => {
    const [deep, deeper] = [join(await scratch(), 'vault.db'), join(await scratch(), 'vault.db')];
    await oracle('create', deep, 4096, 31);
    await oracle('create', deeper, 4096, 32);
    expect(await ourDigest(deep)).toBe(await oracle('read-buckets', deep));
    expect(await ourDigest(deeper)).toBe('refused');
  });

  test('after damage to any field, refuses the file or finds what bbolt finds', async () => {
    const path = await written(1024, 240, 1200);
    const file = readFileSync(path);
    const fields = fieldsOf(file);
    const names = [...new Set(fields.map(({ name }) => name))];
    expect(names).toHaveLength(44);
    const outcomes = { refused: 0, read: 0 };
    for (const [n, name] of names.entries()) {
      const same = named(fields, name);
      const cases = fc.constantFrom(...same).chain((field) => {
        const [old, bits] = [valueOf(file, field), 8 * field.bytes];
        const value = fc.oneof(
          fc.constantFrom(0n, 1n, 2n, -1n, old - 1n, old + 1n),
          fc.nat(bits - 1).map((bit) => old ^ (1n << BigInt(bit))),
          fc.constantFrom(...same).map((other) => valueOf(file, other)),
          fc.bigInt(0n, 2048n),
        );
        return fc.tuple(fc.constant(field), value, fc.boolean());
      });
      for (const [field, value, isSummed] of fc.sample(cases, {
        seed: seed + n,
        numRuns: isExhaustive ? 100 : 12,
      })) {
        writeFileSync(path, damaged(file, field, value, isSummed));
        const found = await ourDigest(path);
        outcomes[found === 'refused' ? 'refused' : 'read'] += 1;
        if (found === 'refused') continue;
        const expected = await oracle('read-buckets', path).catch(String);
        expect(found, `${name} at ${field.at} is ${value}`).toBe(expected);
      }
    }
    expect(Math.min(outcomes.refused, outcomes.read)).toBeGreaterThan(100);
  });

  test('refuses a branch whose first key is above its second, where bbolt would miss an item', async () => {
    const path = await written(1024, 10, 100);
    const file = readFileSync(path);
    // The first key of a nested bucket is "0", so one byte decides its order.
    const [key] = named(fieldsOf(file), 'branch key').filter((one) => valueOf(file, one) === 48n);
    if (!key) throw new Error('the file lacks a branch');
    const intact = await oracle('read-buckets', path);
    writeFileSync(path, damaged(file, key, 56n));
    expect(await oracle('read-buckets', path)).not.toBe(intact);
    expect(await ourDigest(path)).toBe('refused');
  });

  test('refuses a file that is cut short before its last tree page', async () => {
    const path = await written(1024, 10, 100);
    const file = readFileSync(path);
    for (const bytes of [0, 40, 80, 1060, 1104, 2048, 3000]) {
      writeFileSync(path, file.subarray(0, bytes));
      expect(await ourDigest(path), `${bytes} bytes`).toBe('refused');
    }
  });

  test('refuses a shared page and overlapping items, and says why', async () => {
    const path = await written(1024, 240, 1200);
    const file = readFileSync(path);
    const fields = fieldsOf(file);
    const roots = named(fields, 'bucket root').filter((field) => valueOf(file, field) > 0n);
    const [size] = named(fields, 'inline value size');
    const [first, last] = [roots[0], roots.at(-1)];
    if (!first || !last || !size) throw new Error('the file lacks a kind of bucket');
    for (const [bytes, reason] of [
      [damaged(file, first, valueOf(file, last)), 'pages are used twice'],
      [damaged(file, size, valueOf(file, size) + 1n), 'the items of a leaf overlap'],
    ] as const) {
      writeFileSync(path, bytes);
      await expect(boltDatabase.digest({ files, path }, unpaced)).rejects.toThrow(reason);
    }
  });

  describe('with a copy that is large enough for a thread of its own', () => {
    let source: DatabaseFile;
    let copy: DatabaseFile;
    let bytes: Buffer;
    beforeEach(async () => {
      source = { files, path: await written(4096, 16_000, 20_000) };
      copy = { files, path: `${source.path}.new`, isCopy: true };
      await rewrite(source, copy);
      bytes = readFileSync(copy.path);
      expect(bytes.length).toBeGreaterThan(64 * 2 ** 20);
    });
    const compared = async (content: Buffer, pace = unpaced): Promise<unknown> => {
      writeFileSync(copy.path, content);
      return boltDatabase.compare?.(copy, source, pace);
    };

    test('proves it, and tells the pace of both files, one call at a time', async () => {
      const read = { both: 0, copy: 0, source: 0, waiting: 0 };
      const found = await compared(bytes, async (count) => {
        expect((read.waiting += 1)).toBe(1);
        read.both += count;
        await setImmediate();
        read.waiting -= 1;
      });
      expect(found).toMatchObject({ digest: await oracle('read-buckets', source.path) });
      await boltDatabase.digest(copy, async (count) => void (read.copy += count));
      await boltDatabase.digest(source, async (count) => void (read.source += count));
      expect(read.both).toBe(read.copy + read.source);
    });

    test('finds a changed value, and names a page that is neither in use nor free', async () => {
      const fields = fieldsOf(bytes);
      const [key, end] = [named(fields, 'leaf key')[500], named(fields, 'newer meta end')[0]];
      if (!key || !end) throw new Error('the file lacks a field');
      const value = { ...key, at: key.at + 1 };
      expect(await compared(damaged(bytes, value, valueOf(bytes, value) ^ 1n))).toBeNull();
      const longer = Buffer.concat([bytes, Buffer.alloc(4096)]);
      await expect(
        compared(damaged(longer, end, valueOf(bytes, end) + 1n, true)),
      ).rejects.toMatchObject({ code: 'data.corrupt', details: { file: copy.path } });
    });

    test('reads only a little ahead of a pace that fails', async () => {
      const readBytes = (): number =>
        Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);
      const before = readBytes();
      const cancel: Pace = () => Promise.reject(new Error('cancelled'));
      await expect(compared(bytes, cancel)).rejects.toThrow('cancelled');
      expect(readBytes() - before).toBeLessThan(24e6);
    });
  });
});
