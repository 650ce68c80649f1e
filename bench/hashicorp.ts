/**
 * Compares `quorumshift copy`, which validates, with raft-wal's `migrate`, which does not. Both
 * copy the same log, which raft-boltdb has written, to raft-wal and back. Needs Go.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { quorumshift } from './cases.ts';
import { bash, measure, median, type Measurement } from './measure.ts';
import { table } from './table.ts';

const logs = [
  { name: '200 MB', entries: 200_000, entryBytes: 1000 },
  { name: '1 GiB', entries: 2 ** 20, entryBytes: 1024 },
];

const directions = [
  ['boltdb', 'wal'],
  ['wal', 'boltdb'],
] as const;

type Pair = Readonly<Record<'ours' | 'theirs', Measurement>>;

/** Returns the table of the manual. */
export async function measureHashicorp(options: { work: string; pairs: number }): Promise<string> {
  const { work, pairs } = options;
  const [oracle, output] = [join(work, 'oracle'), join(work, 'output')];
  const module = fileURLToPath(
    new URL('../../test/storage/families/hashicorp/oracle', import.meta.url),
  );
  await bash(`cd "${module}" && go build -buildvcs=false -o "${oracle}" .`);
  const run = async (script: string) => {
    rmSync(output, { recursive: true, force: true });
    await bash('sync');
    return measure({ script, scratch: work });
  };
  const rows: string[][] = [];
  for (const { name, entries, entryBytes } of logs) {
    const at = { boltdb: join(work, 'boltdb'), wal: join(work, 'wal') };
    await bash(`"${oracle}" fill boltdb "${at.boltdb}" ${entries} ${entryBytes}`);
    await bash(`"${oracle}" migrate boltdb "${at.boltdb}" "${at.wal}"`);
    for (const [from, to] of directions) {
      const ours = quorumshift(
        `copy "${from}://${at[from]}" "${to}://${output}" --state-dir "${work}/state"`,
      );
      const theirs = `"${oracle}" migrate ${from} "${at[from]}" "${output}"`;
      const done: Pair[] = [];
      for (let round = 0; round < pairs; round += 1) {
        if (round % 2 === 0) done.push({ ours: await run(ours), theirs: await run(theirs) });
        else done.push({ theirs: await run(theirs), ours: await run(ours) });
      }
      rows.push([name, `\`${from}\` to \`${to}\``, ...figuresOf(done)]);
      console.log(`measured ${name} from ${from} to ${to}`);
    }
    for (const path of [at.boltdb, at.wal, output]) rmSync(path, { recursive: true });
  }
  return table(['log', 'direction', 'time ratio', 'CPU ratio', 'peak MB', 'seconds'], rows);
}

function figuresOf(pairs: readonly Pair[]): string[] {
  const of = (figure: (pair: Pair) => number) => median(pairs.map(figure)).toFixed(2);
  return [
    of(({ ours, theirs }) => ours.wallSeconds / theirs.wallSeconds),
    of(({ ours, theirs }) => ours.cpuSeconds / theirs.cpuSeconds),
    Math.max(...pairs.map(({ ours }) => ours.probe?.peakMegabytes ?? 0)).toFixed(0),
    of(({ ours }) => ours.wallSeconds),
  ];
}
