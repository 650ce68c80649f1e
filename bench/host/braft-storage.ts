/**
 * What the plug-in of integrations/braft costs a service: writes with plain braft, with the plug-in
 * while no migration, while a mirror is written too, and with the storage host on each family.
 * Three nodes, all of one machine.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { BraftCluster, type LoadResult } from '../../test/integrations/braft/braft-cluster.ts';
import { braftPrograms } from '../../test/integrations/braft/braft-programs.ts';
import { median } from '../measure.ts';
import type { Figure } from './figures.ts';
import { alternating, type Setting } from './setting.ts';

const storages = {
  plain: 'plain braft',
  process: 'plug-in, no migration',
  moving: 'plug-in, in dual write with rocksdb',
  local: 'host, local',
  rocksdb: 'host, rocksdb',
  sqlite: 'host, sqlite',
} as const;
type Storage = keyof typeof storages;
const names = Object.keys(storages) as Storage[];

/** Empty without BRAFT_ROOT. */
export async function measureBraftStorage({ quick, log }: Setting): Promise<Figure[]> {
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
    const figures: Figure[] = [await changesOfHands([...clusters.values()])];
    for (const writers of [1, 8]) {
      const results = new Map<Storage, LoadResult[]>(names.map((storage) => [storage, []]));
      for (const { order } of alternating([...clusters], quick ? 1 : 3)) {
        for (const [storage, cluster] of order) {
          const result = await cluster.load({ seconds: quick ? 1 : 4, writers });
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
    cluster.startNode(name, storage === 'plain' ? 'plain' : 'host');
  }
  await cluster.leader();
  if (storage === 'plain' || storage === 'process') return;
  for (const name of cluster.names) {
    const target = `${cluster.directory(name)}/moved`;
    if (storage === 'moving') await cluster.replica(name, ['mirror', `rocksdb://${target}`]);
    else await cluster.migrate(name, `${storage}://${target}`);
  }
}

/** As each node has logged it. */
async function changesOfHands(clusters: readonly BraftCluster[]): Promise<Figure> {
  const samples: number[] = [];
  for (const cluster of clusters) {
    for (const name of cluster.names) {
      const log = await readFile(join(cluster.directory(name), 'node.log'), 'utf8');
      for (const [, waited] of log.matchAll(/writes waited (\d+) us/g)) {
        samples.push(Number(waited) / 1000);
      }
    }
  }
  const name = 'write pause during the handover to the storage host';
  return { name, unit: 'ms', samples, aim: { atMost: 50 } };
}

function figuresOf(
  writers: number,
  results: ReadonlyMap<Storage, readonly LoadResult[]>,
): Figure[] {
  const many = writers === 1 ? '1 writer' : `${writers} writers`;
  const plain = results.get('plain') ?? [];
  return names.map((storage): Figure => {
    const all = results.get(storage) ?? [];
    const middle = (of: (result: LoadResult) => number) => median(all.map(of));
    const p99 = middle(({ p99Ms }) => p99Ms).toFixed(2);
    const rate = middle(({ writesPerSecond }) => writesPerSecond).toFixed(0);
    const name = `${storages[storage]}, ${many}: p50`;
    const measured = `p99 ${p99} ms, ${rate} writes/s`;
    if (storage === 'plain') {
      return { name, unit: 'ms', samples: all.map(({ p50Ms }) => p50Ms), measured };
    }
    return {
      name: `${name}, relative to plain braft`,
      unit: 'ratio',
      samples: all.map(({ p50Ms }, round) => p50Ms / (plain[round]?.p50Ms ?? Number.NaN)),
      measured: `p50 ${middle(({ p50Ms }) => p50Ms).toFixed(2)} ms, ${measured}`,
    };
  });
}
