/**
 * Measures the storage host:
 *
 *     npm run bench:host
 *     npm run bench:host -- --only "Dual write,Idle"
 *     npm run bench:host -- --quick
 *
 * It prints the figures of docs/internals/benchmarks.md. Needs Go, and 6 GiB of disk under
 * `--work`. The section about braft is skipped unless BRAFT_ROOT names a directory with braft and
 * brpc.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { machineText } from '../measure.ts';
import { measureBraftGroups } from './braft-groups.ts';
import { measureBraftStorage, ownStorages } from './braft-storage.ts';
import { measureDisk } from './disk.ts';
import { measureDualWrite } from './dual-write.ts';
import { figureTable, type Figure } from './figures.ts';
import { measureGoSnapshots, measureGoStores, measureHostedFamilies } from './go-stores.ts';
import { measureIdleReplicas } from './idle-replicas.ts';
import { measureLiveMigration } from './live-migration.ts';
import { buildLoad } from './load-process.ts';
import type { Setting } from './setting.ts';
import { measureWholeMigration } from './whole-migration.ts';
import { measureWrittenBytes } from './written-bytes.ts';

const { values } = parseArgs({
  options: {
    /** Only sections whose title has one of these in it, split at commas. */
    only: { type: 'string', default: '' },
    quick: { type: 'boolean', default: false },
    work: { type: 'string', default: tmpdir() },
  },
});

const { quick } = values;
const sections: Readonly<Record<string, (setting: Setting) => Promise<readonly Figure[]>>> = {
  'Live migration of 64 MiB from local to rocksdb': (setting) =>
    measureLiveMigration(setting, '64MiB'),
  'Live migration of 1 GiB from local to rocksdb': (setting) =>
    measureLiveMigration(setting, quick ? '256MiB' : '1GiB'),
  'Whole live migration from boltdb to wal': (setting) =>
    measureWholeMigration(setting, ['boltdb', 'wal']),
  'Whole live migration from wal to boltdb': (setting) =>
    measureWholeMigration(setting, ['wal', 'boltdb']),
  'Whole live migration from local to rocksdb': (setting) =>
    measureWholeMigration(setting, ['local', 'rocksdb']),
  'Storage host (local) relative to in-process stores': measureGoStores,
  'Hosted boltdb and rocksdb relative to raft-boltdb': measureHostedFamilies,
  'Snapshots of the Go store relative to the file store': measureGoSnapshots,
  'Dual write (local and rocksdb) relative to the slower family': measureDualWrite,
  'Writes to a braft cluster of three nodes': measureBraftStorage,
  'RocksDB inside the braft process': (setting) => measureBraftStorage(setting, ownStorages),
  'Many groups in one braft process': measureBraftGroups,
  'Bytes that RocksDB writes': measureWrittenBytes,
  'Idle replicas (local)': measureIdleReplicas,
  'The disk alone': measureDisk,
};

const begun = performance.now();
const log = (text: string) => {
  console.log(`${((performance.now() - begun) / 1000).toFixed(0).padStart(4)} s  ${text}`);
};
const wanted = values.only.split(',');
const work = mkdtempSync(join(values.work, 'quorumshift-bench-host-'));
try {
  const setting: Setting = { work, load: await buildLoad(work), quick, log };
  log(machineText());
  for (const [title, measure] of Object.entries(sections)) {
    if (!wanted.some((part) => title.includes(part))) continue;
    log(title);
    const figures = await measure(setting);
    if (figures.length > 0) console.log(`\n${figureTable(figures)}\n`);
  }
} finally {
  rmSync(work, { recursive: true, force: true });
}
