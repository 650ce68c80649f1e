/** The addon's reader of bbolt files and that of TypeScript agree on every file [EQ-3]. */
import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

import { hasCode } from '../../../../core/errors.ts';
import { nativePart } from '../../../../storage/bulk/native-addon.ts';
import type { Pace } from '../../../../storage/external-database.ts';
import { boltDatabase } from '../../../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import {
  BucketWalk,
  digestBolt,
} from '../../../../storage/families/hashicorp/bbolt/bucket-walk.ts';
import { proveNatively } from '../../../../storage/families/hashicorp/bbolt/native-proof.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { missing } from '../../../setup/toolchain.ts';
import { damaged, fieldsOf, valueOf, type Field } from './bolt-fields.ts';
import { oracle, scratch } from './raft-directories.ts';

const seed = 1;
const unpaced: Pace = async () => {};

async function byAddon(paths: readonly string[], pace = unpaced): Promise<unknown> {
  const handles = await Promise.all(paths.map((path) => files.open(path, 'read')));
  try {
    return await proveNatively(
      handles.map((handle) => ({ file: { handle }, isCopy: false })),
      pace,
    );
  } finally {
    await Promise.all(handles.map((handle) => handle.close()));
  }
}

function byTypeScript(path: string, pace = unpaced): Promise<unknown> {
  return withBoltFile(files, path, (file) => digestBolt(new BucketWalk(file, pace))).catch(
    (error: unknown) => (hasCode(error, 'data.corrupt') ? 'refused' : Promise.reject(error)),
  );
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

describe.skipIf(nativePart === null || missing('go'))('the addon’s reader [EQ-3]', () => {
  test.each([
    ...[1, 2, 4, 8, 16, 32, 64, 128].map((kib) => [kib * 1024, 3000, 3000] as const),
    [4096, 12, 6_000_000] as const,
  ])(
    'has bbolt’s digest with pages of %i and %i values up to %i',
    async (pageSize, count, size) => {
      const path = await written(pageSize, count, size);
      await oracle('scatter', path, 2000, 500);
      const read = { addon: 0, typeScript: 0 };
      const digest = await byAddon([path], async (bytes) => void (read.addon += bytes));
      expect(await byTypeScript(path, async (bytes) => void (read.typeScript += bytes))).toEqual(
        digest,
      );
      expect(read.addon).toBe(read.typeScript);

      const copy = await files.open(`${path}.new`, 'create-exclusive');
      await boltDatabase.rewrite({ files, path }, unpaced, copy);
      await copy.close();
      expect(await byAddon([`${path}.new`, path])).toEqual(digest);
      expect(digest).toMatchObject({ digest: await oracle('digest-buckets', path) });
      // The oracle has added a key to each bucket.
      expect([await byAddon([`${path}.new`, path]), await byAddon([path, `${path}.new`])]).toEqual([
        null,
        null,
      ]);
    },
  );

  test.each([
    [31, expect.objectContaining({ buckets: 31 })],
    [32, 'refused'],
  ])('agrees on buckets that are nested %i deep', async (depth, expected) => {
    const path = join(await scratch(), 'vault.db');
    await oracle('create', path, 4096, depth);
    expect([await byAddon([path]), await byTypeScript(path)]).toEqual([expected, expected]);
  });

  test('agrees after damage to any field', async () => {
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
      for (const [field, value, isSummed] of fc.sample(cases, { seed: seed + n, numRuns: 24 })) {
        writeFileSync(path, damaged(file, field, value, isSummed));
        const found = await byAddon([path]);
        expect(found, `${name} at ${field.at} is ${value}`).toEqual(await byTypeScript(path));
        outcomes[found === 'refused' ? 'refused' : 'read'] += 1;
      }
    }
    expect(Math.min(outcomes.refused, outcomes.read)).toBeGreaterThan(200);
  });

  test('agrees on a file that is cut short anywhere', async () => {
    const path = await written(1024, 10, 100);
    const file = readFileSync(path);
    for (const bytes of [0, 40, 80, 1060, 1104, 2048, 3000, file.length >> 1, file.length - 1]) {
      writeFileSync(path, file.subarray(0, bytes));
      expect(await byAddon([path]), `${bytes} bytes`).toEqual(await byTypeScript(path));
    }
  });

  test('refuses a shared page and overlapping items, and TypeScript says why', async () => {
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
      expect(await byAddon([path])).toBe('refused');
      await expect(boltDatabase.digest({ files, path }, unpaced)).rejects.toThrow(reason);
    }
  });

  test('reads only a little ahead of its pace, and closes its files when that fails', async () => {
    const path = await written(4096, 8000, 20_000);
    const readBytes = (): number =>
      Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);
    const openFiles = (): string[] =>
      readdirSync('/proc/self/fd').filter((fd) => {
        try {
          return readlinkSync(`/proc/self/fd/${fd}`) === path;
        } catch {
          return false;
        }
      });
    const before = readBytes();
    const cancel: Pace = async () => {
      expect(openFiles()).toHaveLength(4);
      throw new Error('cancelled');
    };
    await expect(byAddon([path, path], cancel)).rejects.toThrow('cancelled');
    expect(openFiles()).toEqual([]);
    expect(readBytes() - before).toBeLessThan(16e6);
    await byAddon([path, path]);
    expect(readBytes() - before).toBeGreaterThan(80e6);
  });
});
