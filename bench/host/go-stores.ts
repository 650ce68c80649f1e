/** The host, seen by hashicorp/raft's store of integrations/go, against stores in process. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { median } from '../measure.ts';
import type { Figure } from './figures.ts';
import { HostProcess } from './host-process.ts';
import {
  LoadProcess,
  type LoadReport,
  type LoadShape,
  type LoadTarget,
  type SnapshotTimes,
} from './load-process.ts';
import { alternating, type Setting } from './setting.ts';

const bareWriter = fileURLToPath(new URL('bare-writer.js', import.meta.url));

const one = { inFlight: 1, entries: 1, entryBytes: 1024 };
const batch = { inFlight: 1, entries: 64, entryBytes: 1024 };
const p50 = { of: (report: LoadReport) => report.p50, unit: 'µs' };
const entryRate = {
  of: ({ appends, seconds }: LoadReport) => (appends * batch.entries) / seconds,
  unit: 'entries/s',
};

export async function measureGoStores(setting: Setting): Promise<Figure[]> {
  const place = join(setting.work, 'go');
  const running = await HostProcess.start(place, { local: 'local' });
  const host = { store: 'host', socket: running.socket, member: 'local' } as const;
  const bare = { store: 'bare', socket: join(place, 'bare.sock') } as const;
  const wal = { store: 'wal', directory: join(place, 'wal') } as const;
  const boltdb = { store: 'boltdb', directory: join(place, 'boltdb') } as const;
  const writer = spawn(process.execPath, [bareWriter, bare.socket, join(place, 'bare')], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  try {
    await once(writer.stdout, 'readable');
    const single = await measureRounds(setting, [host, wal, bare], one);
    const many = await measureRounds(setting, [boltdb, host, wal], batch);
    return [
      {
        name: 'append of one entry, relative to raft-wal, p50',
        ...ratios(single.get(host), single.get(wal), p50),
        aim: { atMost: 2 },
      },
      {
        name: 'the same for a minimal Node server that only writes and responds',
        ...ratios(single.get(bare), single.get(wal), p50),
      },
      {
        name: 'append of 64 entries, relative to raft-wal, p50',
        ...ratios(many.get(host), many.get(wal), p50),
      },
      {
        name: 'throughput with 64 entries per append, relative to raft-boltdb',
        ...ratios(many.get(host), many.get(boltdb), entryRate),
        aim: { atLeast: 2 },
      },
    ];
  } finally {
    writer.kill();
    await running.stop();
  }
}

/** What a Go service pays when it hands its `raft.db` to a storage host, and after it has moved. */
export async function measureHostedFamilies(setting: Setting): Promise<Figure[]> {
  const directory = join(setting.work, 'hosted');
  const families = { boltdb: 'boltdb', rocksdb: 'rocksdb' } as const;
  const running = await HostProcess.start(directory, families);
  const { socket } = running;
  const hosted = Object.keys(families).map(
    (member) => ({ store: 'host', socket, member }) as const,
  );
  const own = { store: 'boltdb', directory: join(directory, 'in-process') } as const;
  const rate = { of: ({ appends, seconds }: LoadReport) => appends / seconds, unit: 'appends/s' };
  const figures: Figure[] = [];
  try {
    for (const shape of [one, batch]) {
      const reports = await measureRounds(setting, [own, ...hosted], shape);
      for (const target of hosted) {
        figures.push({
          name: `throughput of ${target.member}, in batches of ${shape.entries}`,
          ...ratios(reports.get(target), reports.get(own), rate),
          aim: { atLeast: 0.7 },
        });
      }
    }
    return figures;
  } finally {
    await running.stop();
  }
}

export async function measureGoSnapshots({ work, load, quick }: Setting): Promise<Figure[]> {
  const directory = join(work, 'go-snapshots');
  const running = await HostProcess.start(directory, { local: 'local' });
  const host = new LoadProcess(load, { store: 'host', socket: running.socket, member: 'local' });
  const files = new LoadProcess(load, { store: 'files', directory });
  const figures: Figure[] = [];
  try {
    for (const [records, bytes] of [
      [1, 1e6],
      [1e4, 100],
      [2e5, 100],
    ].slice(0, quick ? 2 : 3) as [number, number][]) {
      const times = new Map([host, files].map((store) => [store, [] as SnapshotTimes[]]));
      for (const { order } of alternating([host, files], quick ? 1 : 11)) {
        for (const store of order) times.get(store)?.push(await store.snapshot(records, bytes));
      }
      for (const step of ['write', 'read'] as const) {
        figures.push({
          name: `${step} ${records} × ${bytes} bytes`,
          ...ratios(times.get(host), times.get(files), { of: (time) => time[step], unit: 'µs' }),
          aim: { atMost: 2 },
        });
      }
    }
    return figures;
  } finally {
    await Promise.all([host.end(), files.end()]);
    await running.stop();
  }
}

/** Of each target a report for each round. */
async function measureRounds(
  setting: Setting,
  targets: readonly LoadTarget[],
  shape: LoadShape,
): Promise<Map<LoadTarget, LoadReport[]>> {
  const reports = new Map(targets.map((target) => [target, [] as LoadReport[]]));
  for (const { order } of alternating(targets, setting.quick ? 1 : 7)) {
    for (const target of order) {
      const report = await measureOnce(setting, target, shape);
      reports.get(target)?.push(report);
      setting.log(`  ${target.store} p50 ${report.p50.toFixed(0)} p99 ${report.p99.toFixed(0)} µs`);
    }
  }
  return reports;
}

async function measureOnce(
  { load, quick }: Setting,
  target: LoadTarget,
  shape: LoadShape,
): Promise<LoadReport> {
  if ('directory' in target) mkdirSync(target.directory);
  const process = new LoadProcess(load, target);
  try {
    const report = await process.run(shape, quick ? 0.5 : 1.5);
    if (target.store === 'host') await process.clear();
    return report;
  } finally {
    await process.end();
    if ('directory' in target) rmSync(target.directory, { recursive: true });
  }
}

function ratios<Report>(
  ours: readonly Report[] = [],
  theirs: readonly Report[] = [],
  { of, unit }: { of: (report: Report) => number; unit: string },
): Omit<Figure, 'name'> {
  const [above, below] = [ours.map(of), theirs.map(of)];
  return {
    unit: 'ratio',
    samples: above.map((value, round) => value / (below[round] ?? Number.NaN)),
    measured: `${median(above).toFixed(0)} / ${median(below).toFixed(0)} ${unit}`,
  };
}
