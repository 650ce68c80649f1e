/**
 * What the plug-in of integrations/braft costs a service: writes with plain braft, with the plug-in
 * while no migration, on RocksDB after a migration, while a mirror is written too, and with the
 * storage host on each family. Three nodes, all of one machine.
 */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { BraftCluster, type LoadResult } from '../../test/integrations/braft/braft-cluster.ts';
import { braftPrograms } from '../../test/integrations/braft/braft-programs.ts';
import { median } from '../measure.ts';
import type { Figure } from './figures.ts';
import { alternating, type Setting } from './setting.ts';

const storages = {
  plain: 'plain braft',
  process: 'plug-in, no migration',
  own: 'plug-in, rocksdb after finalize',
  moving: 'plug-in, in dual write with rocksdb',
  local: 'host, local',
  rocksdb: 'host, rocksdb',
  sqlite: 'host, sqlite',
} as const;
type Storage = keyof typeof storages;

/** The first of each list is the reference. */
export const ownStorages: readonly Storage[] = ['plain', 'process', 'own'];
const hostedStorages: readonly Storage[] = ['plain', 'moving', 'local', 'rocksdb', 'sqlite'];

/** Empty without BRAFT_ROOT. */
export async function measureBraftStorage(
  { quick, log }: Pick<Setting, 'quick' | 'log'>,
  names = hostedStorages,
): Promise<Figure[]> {
  if (process.env['BRAFT_ROOT'] === undefined) {
    log('  left out: BRAFT_ROOT names no directory with braft and brpc');
    return [];
  }
  const programs = await braftPrograms();
  const clusters = new Map<Storage, BraftCluster>();
  try {
    for (const storage of names) {
      const cluster = await BraftCluster.create(programs);
      clusters.set(storage, cluster);
      await begin(cluster, storage);
    }
    const figures: Figure[] = await pauses([...clusters.values()]);
    for (const writers of [1, 8]) {
      const results = new Map<Storage, LoadResult[]>(names.map((storage) => [storage, []]));
      for (const { order } of alternating([...clusters], quick ? 1 : 15)) {
        for (const [storage, cluster] of order) {
          const result = await cluster.load({ seconds: 1, writers });
          // Otherwise each run would read back the writes of all earlier ones.
          await rm(join(cluster.data, 'acknowledged-kv'));
          log(`  ${storage}, ${writers} writers: ${JSON.stringify(result)}`);
          results.get(storage)?.push(result);
        }
      }
      figures.push(...figuresOf(writers, results));
    }
    return figures;
  } finally {
    for (const cluster of clusters.values()) await cluster.remove();
  }
}

async function begin(cluster: BraftCluster, storage: Storage): Promise<void> {
  for (const name of cluster.names) {
    if (storage !== 'plain') cluster.startHost(name);
    const staysHosted = storage === 'local' || storage === 'rocksdb';
    const flags = staysHosted ? ['--socket={dir}/host.sock&storage=host'] : [];
    cluster.startNode(name, storage === 'plain' ? 'plain' : 'host', flags);
  }
  await cluster.leader();
  if (storage === 'plain' || storage === 'process') return;
  await cluster.load({ seconds: 2 });
  for (const name of cluster.names) {
    await cluster.snapshot(name);
    const target = `${cluster.directory(name)}/moved`;
    if (storage === 'moving') await cluster.replica(name, ['mirror', `rocksdb://${target}`]);
    else await cluster.migrate(name, `${storage === 'own' ? 'rocksdb' : storage}://${target}`);
    if (storage === 'own') await cluster.handedBack(name);
  }
}

/** As each node has logged it. */
async function pauses(clusters: readonly BraftCluster[]): Promise<Figure[]> {
  const paths = clusters.flatMap((cluster) =>
    cluster.names.map((name) => join(cluster.directory(name), 'node.log')),
  );
  const logs = (await Promise.all(paths.map((path) => readFile(path, 'utf8')))).join('');
  const figure = (what: string, pattern: RegExp, atMost: number): Figure => ({
    name: `write pause during the ${what}`,
    unit: 'ms',
    samples: [...logs.matchAll(pattern)].map(([, us]) => Number(us) / 1000),
    aim: { atMost },
  });
  return [
    figure('handover to the storage host', /writes waited (\d+) us/g, 50),
    figure('hand-back', /writes paused (\d+) us/g, 100),
  ].filter(({ samples }) => samples.length > 0);
}

function figuresOf(
  writers: number,
  results: ReadonlyMap<Storage, readonly LoadResult[]>,
): Figure[] {
  const many = writers === 1 ? '1 writer' : `${writers} writers`;
  const plain = results.get('plain') ?? [];
  return [...results].flatMap(([storage, all]): Figure | Figure[] => {
    const middle = (of: (result: LoadResult) => number) => median(all.map(of));
    const p99 = middle(({ p99Ms }) => p99Ms).toFixed(2);
    const rate = middle(({ writesPerSecond }) => writesPerSecond).toFixed(0);
    const name = `${storages[storage]}, ${many}: p50`;
    const measured = `p99 ${p99} ms, ${rate} writes/s`;
    if (storage === 'plain') {
      return { name, unit: 'ms', samples: all.map(({ p50Ms }) => p50Ms), measured };
    }
    const ratios = (of: 'p50Ms' | 'writesPerSecond') =>
      all.map((result, round) => result[of] / (plain[round]?.[of] ?? Number.NaN));
    return [
      {
        name: `${name}, relative to plain braft`,
        unit: 'ratio',
        samples: ratios('p50Ms'),
        measured: `p50 ${middle(({ p50Ms }) => p50Ms).toFixed(2)} ms, ${measured}`,
        ...(storage === 'own' && { aim: { atMost: 1.15 } }),
      },
      {
        name: `${storages[storage]}, ${many}: throughput, relative to plain braft`,
        unit: 'ratio',
        samples: ratios('writesPerSecond'),
        ...(storage === 'own' && { aim: { atLeast: writers === 1 ? 0.85 : 0.9 } }),
      },
    ];
  });
}
