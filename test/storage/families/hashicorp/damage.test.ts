/** Damaged and forged files are refused, in bounded time and memory. */
import { readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { QuorumshiftError } from '../../../../core/errors.ts';
import { decodeMeta } from '../../../../storage/families/hashicorp/bbolt/pages.ts';
import { seededRandom, type SeededRandom } from '../../../../storage/testing/seeded-random.ts';
import { dumpState } from '../../../../storage/testing/state-dump.ts';
import { isLong } from '../../../setup/long.ts';
import { timeLimits } from '../../../setup/time-limits.ts';
import { formatOf, opened, unpack } from './raft-directories.ts';
import { seed } from '../../../setup/sampling.ts';

const rounds = isLong ? 10_000 : 250;
const timeout = Math.max(timeLimits.test, rounds * 180);

/** Opens the instance. Returns its state, "hazard" if it has any, or the code of its refusal. */
async function outcome(uri: string, mode: 'read-only' | 'read-write' = 'read-only') {
  try {
    return await opened(
      uri,
      async (found) => (found.hazards.length > 0 ? 'hazard' : dumpState(found)),
      {
        mode,
      },
    );
  } catch (error) {
    if (error instanceof QuorumshiftError) return error.code;
    throw error;
  }
}

async function edit(path: string, change: (bytes: Buffer) => void): Promise<void> {
  const bytes = await readFile(path);
  change(bytes);
  await writeFile(path, bytes);
}

function flip(bytes: Buffer, at: number, bit = 0): void {
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << bit), at);
}

/** Overwrites a number where a parser looks for one: a length, a count, or the id of a page. */
function forge(bytes: Buffer, random: SeededRandom): void {
  const isHeader = random.chance();
  const at = isHeader
    ? 4096 * random.below(bytes.length / 4096) + 4 * random.below(16)
    : 4 * random.below(bytes.length / 4);
  const values = [0, 1, 2, random.below(32), 0xffff, 2 ** 26, 2 ** 31, 2 ** 32 - 1];
  if (at + 4 <= bytes.length) bytes.writeUInt32LE(values[random.below(values.length)] ?? 0, at);
}

describe(`forged numbers (seed ${seed})`, { timeout }, () => {
  test.each([
    ['boltdb-nomad-1.11-killed', 'raft.db'],
    ['wal-cut-tail-0.4.0', 'wal/wal-meta.db'],
    ['wal-cut-tail-0.4.0', 'wal/00000000000000000001-0000000000000000.wal'],
    ['wal-cut-tail-0.4.0', 'wal/00000000000000000026-0000000000000001.wal'],
  ])('%s, %s: it opens or is refused, and takes little memory [FAM-11]', async (name, file) => {
    const directory = await unpack(name);
    const path = join(directory, file);
    const used = (await readFile(path)).subarray(0, file.endsWith('.wal') ? 4096 : undefined);
    const random = seededRandom(seed);
    const before = process.memoryUsage().arrayBuffers;
    let refused = 0;
    for (let round = 0; round < rounds; round += 1) {
      const bytes = Buffer.from(used);
      for (let left = 1 + random.below(8); left > 0; left -= 1) forge(bytes, random);
      await writeFile(path, bytes);
      // A writer walks the whole tree, but would change the other files of a WAL.
      const mode = file === 'raft.db' && round % 2 === 0 ? 'read-write' : 'read-only';
      if (typeof (await outcome(`${formatOf(name)}://${directory}`, mode)) === 'string')
        refused += 1;
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(100e6);
    }
    expect(refused).toBeGreaterThan(rounds / 50);
  });
});

describe('raft.db', () => {
  async function nomad() {
    const directory = await unpack('boltdb-nomad-1.11-killed');
    return { uri: `boltdb://${directory}`, path: join(directory, 'raft.db'), directory };
  }

  function branches(bytes: Buffer): number[] {
    const starts = Array.from({ length: bytes.length / 4096 }, (_, page) => page * 4096);
    return starts.filter(
      (at) => bytes.readUInt32LE(at) === at / 4096 && bytes.readUInt16LE(at + 8) === 1,
    );
  }

  test.each([
    ['its own first child', 0, (at: number) => at / 4096],
    ['its own second child', 1, (at: number) => at / 4096],
    ['the parent of one leaf twice', 1, (at: number, bytes: Buffer) => bytes.readUInt32LE(at + 24)],
  ])('a branch that is %s: refused [FAM-11]', async (_, child, pageOf) => {
    const { uri, path } = await nomad();
    await edit(path, (bytes) => {
      for (const at of branches(bytes))
        bytes.writeUInt32LE(pageOf(at, bytes), at + 24 + 16 * child);
    });
    expect([await outcome(uri), await outcome(uri, 'read-write')]).toEqual([
      'data.corrupt',
      'data.corrupt',
    ]);
  });

  test('a flipped bit in the newest meta page is a hazard, and in the older one is harmless [FAM-11]', async () => {
    const { uri, path } = await nomad();
    const [whole, bytes] = [await outcome(uri), await readFile(path)];
    const [a, b] = [0, 4096].map((at) => decodeMeta(bytes.subarray(at))?.txid ?? 0n) as [
      bigint,
      bigint,
    ];
    const [older, newer] = a < b ? [0, 4096] : [4096, 0];
    await edit(path, (changed) => flip(changed, older + 40));
    expect(await outcome(uri)).toEqual(whole);
    await writeFile(path, bytes);
    await edit(path, (changed) => flip(changed, newer + 40));
    expect([await outcome(uri), await outcome(uri, 'read-write')]).toEqual([
      'hazard',
      'data.corrupt',
    ]);
  });

  test('a gap that no snapshot covers: refused, and nothing is removed [FAM-10]', async () => {
    const directory = await unpack('boltdb-consul-1.7-gap');
    await rm(join(directory, 'snapshots'), { recursive: true });
    const before = await readFile(join(directory, 'raft.db'));
    expect(await outcome(`boltdb://${directory}`)).toBe('data.corrupt');
    expect(await outcome(`boltdb://${directory}`, 'read-write')).toBe('data.corrupt');
    expect(before.equals(await readFile(join(directory, 'raft.db')))).toBe(true);
  });

  test('a snapshot whose file is cut or gone: not opened for writing [FAM-11]', async () => {
    const { uri, directory } = await nomad();
    const [id = ''] = await readdir(join(directory, 'snapshots'));
    for (const damage of [truncate, rm]) {
      await damage(join(directory, 'snapshots', id, 'state.bin'));
      await expect(opened(uri, () => {}, { mode: 'read-write' })).rejects.toMatchObject({
        code: 'data.corrupt',
      });
    }
  });

  test('a flipped bit in the newest snapshot: refused [FAM-11]', async () => {
    const { uri, directory } = await nomad();
    const [id = ''] = await readdir(join(directory, 'snapshots'));
    await edit(join(directory, 'snapshots', id, 'state.bin'), (bytes) => flip(bytes, 1000));
    expect(await outcome(uri)).toBe('data.corrupt');
  });
});

describe('wal', { timeout }, () => {
  test(`a flipped bit in any segment: the same state, or refused (seed ${seed}) [FAM-11]`, async () => {
    const directory = await unpack('wal-cut-tail-0.4.0');
    const uri = `wal://${directory}`;
    const whole = await outcome(uri);
    const random = seededRandom(seed);
    for (const name of (await readdir(join(directory, 'wal'))).filter((one) =>
      one.endsWith('.wal'),
    )) {
      const path = join(directory, 'wal', name);
      const bytes = await readFile(path);
      const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
      // Every byte of the last commit frames, and others at random.
      const places = Array.from({ length: rounds }, (_, i) =>
        i < 16 ? end - 1 - i : random.below(end),
      );
      for (const at of places) {
        const changed = Buffer.from(bytes);
        flip(changed, at, random.below(8));
        await writeFile(path, changed);
        expect([whole, 'data.corrupt'], `byte ${at} of ${name}`).toContainEqual(await outcome(uri));
      }
      await writeFile(path, bytes);
    }
  });

  test("a wrong position in a sealed segment's index: refused [FAM-11]", async () => {
    const directory = await unpack('wal-truncated');
    await edit(join(directory, 'wal/00000000000000000148-0000000000000002.wal'), (bytes) =>
      flip(bytes, bytes.length - 24),
    );
    expect(await outcome(`wal://${directory}`)).toBe('data.corrupt');
  });

  test.each(['wal-meta.db', '00000000000000000218-0000000000000003.wal'])(
    'without %s: refused [FAM-11]',
    async (name) => {
      const directory = await unpack('wal-truncated');
      await rm(join(directory, 'wal', name));
      expect(await outcome(`wal://${directory}`)).toBe('data.corrupt');
    },
  );
});
