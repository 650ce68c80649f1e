/**
 * What many groups and many snapshots cost a braft process on RocksDB, beside plain braft. Each
 * group has one voter, so the network hides nothing. No storage host runs.
 */
import { execFileSync } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';

import { braftPrograms } from '../../test/integrations/braft/braft-programs.ts';
import { Counters, prepareMachine } from '../../test/integrations/braft/counters.ts';
import { median } from '../measure.ts';
import type { Figure } from './figures.ts';
import { alternating, type Setting } from './setting.ts';

/** One of the two services. */
interface Side {
  readonly data: string;
  readonly launch: () => Counters;
  process: Counters;
}

type Sides = readonly [plain: Side, rocksdb: Side];
type Row = Pick<Figure, 'name' | 'unit'> & { readonly goal?: number; readonly rounds?: number };

/**
 * Measures braft groups on RocksDB against plain braft. It returns no figures without BRAFT_ROOT.
 */
export async function measureBraftGroups({
  work,
  quick,
}: Pick<Setting, 'work' | 'quick'>): Promise<Figure[]> {
  if (process.env['BRAFT_ROOT'] === undefined) return [];
  const { counters } = await braftPrograms();
  const parts: readonly (readonly [number, (sides: Sides, groups: number) => Promise<Figure[]>])[] =
    [
      [1, latency],
      [64, latency],
      [1, (sides) => snapshots(sides, quick ? [2_000] : [2_000, 20_000])],
      [64, truncation],
      [64, restartWithLogs],
      [quick ? 50 : 500, idleGroups],
    ];
  const figures: Figure[] = [];
  for (const [groups, measure] of parts) {
    const directory = await mkdtemp(join(work, 'g'));
    const side = (name: string, parameters: string): Side => {
      const data = join(directory, name);
      const launch = (): Counters => new Counters(counters, data, parameters);
      return { data, launch, process: launch() };
    };
    const parameters = `${await prepareMachine(directory)}&create=rocksdb`;
    const sides: Sides = [side('plain', ''), side('rocksdb', parameters)];
    try {
      for (const one of sides) await one.process.ask(`start ${groups}`);
      figures.push(...(await measure(sides, groups)));
    } finally {
      for (const one of sides) await one.process.kill();
      await rm(directory, { recursive: true });
    }
  }
  return figures;
}

/** Measures both sides, and returns the value of RocksDB, or its ratio to that of plain braft. */
async function compare(
  sides: Sides,
  { name, unit, goal, rounds = 1 }: Row,
  measure: (side: Side) => Promise<number>,
): Promise<Figure> {
  const [plain, ours]: [number[], number[]] = [[], []];
  for (const { order } of alternating(sides, rounds)) {
    for (const side of order) (side === sides[0] ? plain : ours).push(await measure(side));
  }
  const samples =
    unit === 'ratio' ? ours.map((value, i) => value / (plain[i] ?? Number.NaN)) : ours;
  const measured = `${median(ours).toFixed(1)}; plain braft ${median(plain).toFixed(1)}`;
  return { name, unit, samples, measured, ...(goal !== undefined && { aim: { atMost: goal } }) };
}

async function latency(sides: Sides, groups: number): Promise<Figure[]> {
  const name = `commit latency, ${groups} at once (µs)`;
  const row: Row = { name, unit: 'ratio', goal: groups === 1 ? 1 : 1.1, rounds: 41 };
  return [
    await compare(sides, row, (side) => side.process.ask(`commit ${groups === 1 ? 200 : 9} 256`)),
  ];
}

/**
 * Measures the CPU time of a snapshot and commit at snapshot 110, and at each count in `later`.
 * Each figure is the mean of the hundred snapshots up to that one.
 */
async function snapshots(sides: Sides, later: readonly number[]): Promise<Figure[]> {
  const figures: Figure[] = [];
  let taken = 0;
  for (const count of [110, ...later]) {
    await Promise.all(sides.map((side) => side.process.ask(`snapshot ${count - 100 - taken}`)));
    const row: Row = { name: `CPU of snapshot and commit ${count}`, unit: 'µs' };
    figures.push(await compare(sides, row, (side) => side.process.ask('snapshot 100')));
    taken = count;
  }
  return figures;
}

async function residentMib(side: Side): Promise<number> {
  const status = await readFile(`/proc/${side.process.pid}/status`, 'utf8');
  return Number(/VmRSS:\s*(\d+)/.exec(status)?.[1]) / 1024;
}

async function restartWithLogs(sides: Sides, groups: number): Promise<Figure[]> {
  for (const side of sides) {
    await side.process.ask('commit 100 65536');
    await side.process.kill();
    side.process = side.launch();
    await side.process.ask(`start ${groups}`);
  }
  const row: Row = { name: 'after a restart with 400 MiB: memory, MiB', unit: 'count', goal: 150 };
  return [await compare(sides, row, residentMib)];
}

async function truncation(sides: Sides): Promise<Figure[]> {
  for (const side of sides) {
    await side.process.ask('commit 100 65536');
    // braft keeps the entries since the snapshot before the last.
    await side.process.ask('snapshot 2');
  }
  await setTimeout(5000);
  const name = '5 s after truncating 400 MiB';
  return [
    await compare(sides, { name: `${name}: memory, MiB`, unit: 'count', goal: 150 }, residentMib),
    await compare(
      sides,
      { name: `${name}: disk, MiB`, unit: 'count', goal: 64 },
      async ({ data }) =>
        Number.parseInt(execFileSync('du', ['-sm', data], { encoding: 'utf8' }), 10),
    ),
  ];
}

async function idleGroups(sides: Sides, groups: number): Promise<Figure[]> {
  const count =
    (what: string) =>
    async (side: Side): Promise<number> =>
      (await readdir(`/proc/${side.process.pid}/${what}`)).length;
  const name = `${groups} groups`;
  return [
    await compare(
      sides,
      { name: `${name}: restart (ms)`, unit: 'ratio', goal: 3, rounds: 3 },
      async (side) => {
        await side.process.kill();
        const begun = performance.now();
        side.process = side.launch();
        await side.process.ask(`start ${groups}`);
        return performance.now() - begun;
      },
    ),
    await compare(sides, { name: `${name}: idle CPU`, unit: '%', goal: 1 }, async (side) => {
      const before = await side.process.ask('cpu');
      await setTimeout(10_000);
      return ((await side.process.ask('cpu')) - before) / 100_000;
    }),
    await compare(sides, { name: `${name}: threads`, unit: 'count', goal: 30 }, count('task')),
    await compare(sides, { name: `${name}: descriptors`, unit: 'count', goal: 3000 }, count('fd')),
  ];
}
