import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import * as fc from 'fast-check';
import koffi from 'koffi';
import { describe, expect, onTestFinished, test } from 'vitest';

import { writeBraftDirectory } from '../../../bench/braft-directory.ts';
import { nativeFile, nativePart } from '../../../storage/bulk/native-addon.ts';
import { crc32c } from '../../../storage/bulk/native-packages.ts';
import { runCli } from '../../cli/run-cli.ts';

const symbol = '_ZN7rocksdb6crc32c6ExtendEjPKcm';

async function freshDirectory(): Promise<string> {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-checksum-'));
  onTestFinished(() => rm(root, { recursive: true }));
  return root;
}

/** Runs a command that must succeed; the dynamic linker says whose function RocksDB calls. */
async function usesOurs(args: readonly string[], native: string): Promise<boolean> {
  // Into a file: it drops what a full pipe does not take.
  const logs = await freshDirectory();
  const env = { QUORUMSHIFT_NATIVE: native, LD_DEBUG: 'bindings', LD_DEBUG_OUTPUT: `${logs}/log` };
  expect(await runCli(args, { env })).toMatchObject({ code: 0 });
  const said = await Promise.all((await readdir(logs)).map((name) => readFile(join(logs, name))));
  return Buffer.concat(said).includes(`-rocksdb-checksum.so [0]: normal symbol \`${symbol}`);
}

describe.skipIf(nativePart === null)("RocksDB's checksums by the native addon", () => {
  test('continue a CRC-32C at any byte', () => {
    const library = koffi.load(nativeFile('-rocksdb-checksum.so'));
    const extend = library.func(symbol, 'uint32_t', ['uint32_t', 'void *', 'size_t']);
    expect(extend(7, null, 0)).toBe(7);
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 30_000, size: 'max' }), fc.nat(20), (bytes, at) => {
        const rest = bytes.subarray(at);
        expect(extend(crc32c(bytes.subarray(0, at)), rest, rest.length)).toBe(crc32c(bytes));
      }),
      { numRuns: 30 },
    );
  });

  test.each([
    ['on', 'off'],
    ['off', 'on'],
  ])('tables and logs that were written with it %s are read with it %s', async (first, then) => {
    const root = await freshDirectory();
    const bytes = 32 * 1024 * 1024;
    writeBraftDirectory({
      directory: `${root}/a`,
      bytes,
      entryBytes: 1024,
      kind: 'random',
      seed: 1,
    });
    const sides = [`local://${root}/a`, `rocksdb://${root}/b`];
    expect(await usesOurs(['copy', ...sides], first)).toBe(first === 'on');
    expect(await readdir(`${root}/b/db`)).toContainEqual(expect.stringMatching(/\.sst$/));
    expect(await usesOurs(['verify', ...sides], then)).toBe(then === 'on');
  });
});
