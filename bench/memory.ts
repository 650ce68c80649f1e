/** Whether memory grows with the log: each command once on a log, and once on a longer one. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { writeBraftDirectory } from './braft-directory.ts';
import { parseByteSize } from './byte-size.ts';
import { quorumshift } from './cases.ts';
import { measure } from './measure.ts';
import type { PayloadKind } from './payload-source.ts';

/** The longer log is so many times as long. */
export const longerBy = 8;

/** Peaks of resident memory, in 10^6 bytes. */
export interface MemoryResult {
  readonly name: string;
  readonly kind: PayloadKind;
  readonly peak: number;
  readonly longerPeak: number;
}

export interface MemoryRun {
  readonly size: string;
  readonly entryBytes: number;
  readonly seed: number;
  readonly kind: PayloadKind;
  /** Needs room for three times the longer log. */
  readonly work: string;
}

export async function measureMemory(run: MemoryRun): Promise<MemoryResult[]> {
  const bytes = parseByteSize(run.size);
  const peaks = await peaksOf(run, bytes);
  const longer = await peaksOf(run, longerBy * bytes);
  return [...peaks].map(([name, peak]) => {
    return { name, kind: run.kind, peak, longerPeak: longer.get(name) ?? Number.NaN };
  });
}

async function peaksOf(run: MemoryRun, bytes: number): Promise<Map<string, number>> {
  const { work, entryBytes, kind, seed } = run;
  const place = join(work, 'memory');
  const [directory, output] = [join(place, 'source'), join(place, 'output')];
  const [source, image] = [`"local://${directory}"`, `--image "${join(place, 'image')}"`];
  const peaks = new Map<string, number>();
  const note = async (name: string, args: string) => {
    const { probe } = await measure({ script: quorumshift(args), scratch: work });
    peaks.set(name, probe?.peakMegabytes ?? Number.NaN);
  };
  mkdirSync(place);
  writeBraftDirectory({ directory, bytes, entryBytes, kind, seed });
  await note('export to an image', `export ${source} ${image}`);
  for (const family of ['local', 'sqlite', 'rocksdb']) {
    const target = `"${family}://${output}"`;
    await note(`import into ${family}`, `import ${image} ${target}`);
    await note(`verify local with ${family}`, `verify ${source} ${target}`);
    rmSync(output, { recursive: true });
    await note(`move local to ${family}, validated`, `copy ${source} ${target}`);
    rmSync(output, { recursive: true });
  }
  rmSync(place, { recursive: true });
  return peaks;
}
