import { ok } from 'node:assert/strict';

import { afterAll, beforeAll, describe, test, vi } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { toldIn, type TraceRecord } from './operation-trace.ts';
import { appliedIn, expectOneOf, inPlace, openedAt, spread } from './survivors.ts';
import { TracedDisk } from './traced-disk.ts';
import { long, testTimeoutMs, TracedProcesses, type TracedRun } from './traced-process.ts';
import { growthMutations, lifeModels, lifeMutations } from './workloads.ts';
import { seed } from '../../setup/sampling.ts';

vi.setConfig({ testTimeout: testTimeoutMs });

let processes: TracedProcesses;

beforeAll(() => {
  processes = new TracedProcesses();
});

afterAll(() => processes.removeAll());

/** Of which the trace knows that they went to a log of the database, or a file of another name. */
function isLogWrite(
  records: readonly TraceRecord[],
  record: TraceRecord | undefined,
  name = /\.log$/,
): boolean {
  if (record?.kind !== 'write') return false;
  const file = records.findLast((made) => made.kind === 'create' && made.inode === record.inode);
  return file?.kind === 'create' && name.test(file.path);
}

/** Where the life has failed, if it was by a write to the database's log; null otherwise. */
function failedLogWrite({ records }: TracedRun): number | null {
  const failed = records.findIndex(
    (record) => record.kind === 'told' && record.text.startsWith('failed '),
  );
  const last = records.slice(0, Math.max(failed, 0)).findLast(({ kind }) => kind === 'write');
  return isLogWrite(records, last) ? failed : null;
}

const changesBytes = ({ kind }: TraceRecord) => kind === 'write' || kind === 'truncate';

/** After a write of which a part was taken, RocksDB writes all of it again when it is closed. */
describe.skipIf(missing('cc'))('RocksDB on a disk that was full for one write', () => {
  test('killed or without power at any moment after it: all that was acknowledged is there [LOG-8] [FAM-11]', async () => {
    const life = { scheme: 'rocksdb', workload: 'life', seed } as const;
    const models = lifeModels(lifeMutations(seed));
    const undisturbed = await processes.runOne(life);
    const { records: calls } = undisturbed;
    const created = calls.findIndex((record) => record.kind === 'told');
    const places = calls
      .filter(({ kind }) => kind === 'write')
      .flatMap((write, i) =>
        calls.indexOf(write) > created && isLogWrite(calls, write) ? [i + 1] : [],
      );
    const cases = spread(places.length, long ? Infinity : 6).map((i) => {
      const nth = places[i - 1] ?? 1;
      return { ...life, fault: { kind: 'write', nth, code: 'ENOSPC', always: false } as const };
    });
    let happened = 0;
    for (const run of await processes.run(cases)) {
      const failed = failedLogWrite(run);
      if (failed === null) continue;
      happened += 1;
      const { records } = run;
      const applied = appliedIn(toldIn(records));
      const disk = new TracedDisk(run.root);
      disk.play(records.slice(0, failed));
      for (const [i, record] of records.slice(failed).entries()) {
        disk.play([record]);
        if (!changesBytes(record)) continue;
        const end = failed + i + 1;
        for (const ending of ['killed', 'without power'] as const) {
          await processes.withPlace('rocksdb', async ({ root, uri }) => {
            if (ending === 'without power') disk.losePower(seed + end, root);
            else seenAfter(run, end).moveTo(root);
            await inPlace(`${ending} at ${end} of ${records.length}`, async () => {
              expectOneOf(await openedAt(uri), models.slice(applied, applied + 2));
            });
          });
        }
      }
    }
    ok(happened > 0, 'no write to the log has failed');
  });

  test('killed after such a write to its MANIFEST: readers and writers find all that was acknowledged [LOG-8] [FAM-11]', async () => {
    const life = { scheme: 'rocksdb', workload: 'growth', seed } as const;
    const models = lifeModels(growthMutations(seed));
    const editsOf = ({ records }: TracedRun) =>
      records.flatMap((record, i) => (isLogWrite(records, record, /MANIFEST-\d+$/) ? [i] : []));
    const undisturbed = await processes.runOne(life);
    const created = undisturbed.records.findIndex(({ kind }) => kind === 'told');
    // The first one that names a table, while the database is open.
    const nth = editsOf(undisturbed).filter((at) => at < created).length + 1;
    const fault = { kind: 'edit', nth, code: 'ENOSPC', always: false } as const;
    const run = await processes.runOne({ ...life, fault });
    const partAndWhole = editsOf(run).slice(nth - 1, nth + 1);
    ok(partAndWhole.length === 2, 'the edit was not written again');
    for (const at of partAndWhole) {
      const applied = appliedIn(toldIn(run.records.slice(0, at)));
      await processes.withPlace('rocksdb', async ({ root, uri }) => {
        seenAfter(run, at + 1).moveTo(root);
        for (const mode of ['read-only', 'read-write', 'read-only'] as const) {
          await inPlace(`killed at ${at}, opened ${mode}`, async () => {
            expectOneOf(await openedAt(uri, mode), models.slice(applied, applied + 2));
          });
        }
      });
    }
  });
});

function seenAfter({ root, records }: TracedRun, end: number): TracedDisk {
  const disk = new TracedDisk(root);
  disk.play(records.slice(0, end));
  return disk;
}
