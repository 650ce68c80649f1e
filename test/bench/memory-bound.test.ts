import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { writeBraftDirectory } from '../../bench/braft-directory.ts';
import { quorumshift } from '../../bench/cases.ts';
import { measure } from '../../bench/measure.ts';

/**
 * In 10^6 bytes; the log alone is larger, so whoever gathered it would be seen. The product's own
 * bound is 140: the bench measures it, since what a busy machine does moves it.
 */
const maxPeakMegabytes = 220;
const logBytes = 256 * 1024 * 1024;

let scratch: string;

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), 'quorumshift-memory-'));
  const log = { bytes: logBytes, entryBytes: 1024, kind: 'random', seed: 1 } as const;
  writeBraftDirectory({ directory: join(scratch, 'source'), ...log });
});

afterAll(async () => {
  await rm(scratch, { recursive: true, force: true });
});

/** The largest resident memory of a command of ours. */
async function peakOf(args: string): Promise<number> {
  const { probe } = await measure({ script: quorumshift(args), scratch });
  return probe?.peakMegabytes ?? Number.NaN;
}

test('a log larger than the bound is exported, imported into each family on disk and verified, and every process stays below the bound [IMG-6]', async () => {
  const image = join(scratch, 'image');
  const source = `"local://${join(scratch, 'source')}"`;
  const peaks: Record<string, number> = {
    export: await peakOf(`export ${source} --image "${image}"`),
  };
  for (const family of ['local', 'sqlite', 'rocksdb']) {
    const target = `"${family}://${join(scratch, family)}"`;
    peaks[`import into ${family}`] = await peakOf(`import --image "${image}" ${target}`);
    peaks[`verify ${family}`] = await peakOf(`verify ${source} ${target}`);
    await rm(join(scratch, family), { recursive: true });
  }
  const tooLarge = Object.entries(peaks).filter(([, peak]) => !(peak <= maxPeakMegabytes));
  expect(tooLarge, JSON.stringify(peaks)).toEqual([]);
});
