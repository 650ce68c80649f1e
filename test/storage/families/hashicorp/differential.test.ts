/**
 * Quorumshift and the real libraries change one directory in turns, at random. After every turn,
 * both must read the same, and bbolt's own check must pass.
 */
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import type { Instance } from '../../../../storage/contracts.ts';
import { batchOf } from '../../../../storage/entry-batch.ts';
import { boltdbFamily, raftFamily } from '../../../../storage/families/hashicorp/family.ts';
import { walFormat } from '../../../../storage/families/hashicorp/wal/store.ts';
import { seededRandom, type SeededRandom } from '../../../../storage/testing/seeded-random.ts';
import { isLong } from '../../../setup/long.ts';
import { missing } from '../../../setup/toolchain.ts';
import {
  asLibraryEntry,
  entriesAsLibrary,
  formats,
  libraryDump,
  number,
  opened,
  oracle,
  raftEntry,
  scratch,
  type Format,
  type LibraryEntry,
} from './raft-directories.ts';
import { seed as first } from '../../../setup/sampling.ts';

const seeds = Array.from({ length: isLong ? 30 : 2 }, (_, i) => first + i);
const families = { boltdb: boltdbFamily, wal: raftFamily(walFormat(200_000)) };

/** Changes the instance a few times, and returns the log that it must have then. */
async function mutate(instance: Instance, random: SeededRandom): Promise<LibraryEntry[]> {
  let log = await entriesAsLibrary(instance);
  for (let left = 1 + random.below(12); left > 0; left -= 1) {
    const { firstIndex, lastIndex, meta } = instance.state();
    const within = firstIndex + BigInt(random.below(log.length));
    const choice = random.below(10);
    if (choice === 0) {
      await instance.apply({ truncate: { firstKept: within } });
      log = log.filter(({ index }) => BigInt(index) >= within);
    } else if (choice === 1) {
      await instance.apply({ truncate: { lastKept: within } });
      log = log.filter(({ index }) => BigInt(index) <= within);
    } else if (choice === 2) {
      const auxiliary = new Map([['CurrentTerm', number(meta.term + 1n)]]);
      auxiliary.set(`key ${random.below(300)}`, Buffer.alloc(9 + random.below(3000), 'value'));
      await instance.apply({ meta: { auxiliary } });
    } else {
      // Many entries give the tree three levels, and a few large ones give it overflow pages.
      const [count, bytes] = [
        [900, 1500],
        [3, 70_000],
        [40, 300],
        [2, 40],
      ][random.below(4)] as [number, number];
      const entries = Array.from({ length: 1 + random.below(count) }, (_, i) =>
        raftEntry(lastIndex + BigInt(i + 1), meta.term, random.below(bytes)),
      );
      await instance.apply({ entries: { after: lastIndex, batches: [batchOf(entries)] } });
      log = [...log, ...entries.map(asLibraryEntry)];
    }
  }
  return log;
}

async function libraryTurn(
  format: Format,
  directory: string,
  log: LibraryEntry[],
  random: SeededRandom,
) {
  const [low, middle, high] = [0, 1 + random.below(log.length - 2), log.length - 1].map(
    (i) => log[i]?.index ?? '',
  );
  const choice = log.length < 3 ? 0 : random.below(3);
  if (choice === 0)
    await oracle('fill', format, directory, 1 + random.below(700), random.below(2000));
  else
    await oracle(
      'delete',
      format,
      directory,
      ...((choice === 1 ? [low, middle] : [middle, high]) as string[]),
    );
}

describe.skipIf(missing('go')).each(formats)('%s', (format) => {
  test.each(seeds)(
    'Quorumshift and the library write in turns (seed %i) [FAM-12] [LOG-1]',
    async (seed) => {
      const random = seededRandom(seed);
      const directory = join(await scratch(), 'raft');
      const [uri, family] = [`${format}://${directory}`, families[format]];
      // Every other run has indexes that JavaScript's numbers cannot hold.
      const start = seed % 2 === 0 ? 1n : 2n ** 62n + 2n ** 32n - 500n;
      await opened(
        uri,
        (instance) =>
          instance.apply({
            reset: start,
            entries: { after: start - 1n, batches: [batchOf([raftEntry(start, 1n)])] },
            meta: { auxiliary: new Map([['CurrentTerm', number(start)]]) },
          }),
        { family, mode: 'create' },
      );
      for (let turn = 0; turn < 6; turn += 1) {
        const how = { family, mode: 'read-write' } as const;
        const log = await opened(uri, (instance) => mutate(instance, random), how);
        expect((await libraryDump(format, directory)).entries).toEqual(log);
        await libraryTurn(format, directory, log, random);
        const dump = await libraryDump(format, directory);
        expect(await opened(uri, entriesAsLibrary)).toEqual(dump.entries);
        expect(await opened(uri, (instance) => `${instance.state().meta.term}`)).toBe(
          dump.currentTerm,
        );
      }
    },
  );
});
