/** docs/internals/benchmarks.md: each goal with its result, then the raw measurements. */
import { parseByteSize } from './byte-size.ts';
import type { BenchmarkCase } from './cases.ts';
import type { FleetResult, FleetRun } from './fleet.ts';
import { median, type Measurement } from './measure.ts';
import { longerBy, type MemoryResult } from './memory.ts';
import {
  eventLoopP99Ms,
  medianCpuRatio,
  medianRatio,
  peakMegabytes,
  type CaseResult,
  type StoredResults,
  type Workload,
} from './results.ts';

/** The product's bounds on every case. */
const maxPeakMegabytes = 140;
const maxEventLoopMs = 20;
/** With the longer log. */
const maxMoreMegabytes = 16;

/** A case with what it measured. */
export interface ReportedCase {
  readonly benchmark: BenchmarkCase;
  readonly result: CaseResult;
}

/** One line for a terminal. */
export function resultLine(reported: ReportedCase): string {
  const [work, kind, today, cpu, aim, judgement, peak, delay] = aimCells(reported);
  return (
    `${work} (${kind}): ${today}, goal ${aim}: ${judgement}; CPU ratio ${cpu}; ` +
    `peak ${peak} MB, event loop ${delay} ms, wall s ${walls(reported.result)}`
  );
}

function aimOf({ benchmark, result }: ReportedCase): number {
  return benchmark.aim[result.kind];
}

function judgementOf(reported: ReportedCase): string {
  return medianRatio(reported.result) <= aimOf(reported) ? 'met' : 'missed';
}

function aimCells(reported: ReportedCase): string[] {
  const { benchmark, result } = reported;
  const bounded = (value: number, limit: number, digits: number) =>
    value > limit ? `**${value.toFixed(digits)}**` : value.toFixed(digits);
  return [
    benchmark.name,
    result.kind,
    medianRatio(result).toFixed(2),
    medianCpuRatio(result).toFixed(2),
    aimOf(reported).toFixed(2),
    judgementOf(reported),
    bounded(peakMegabytes(result), maxPeakMegabytes, 0),
    bounded(eventLoopP99Ms(result), maxEventLoopMs, 1),
  ];
}

function medianOf(list: readonly Measurement[], pick: (one: Measurement) => number): string {
  return median(list.map(pick)).toFixed(2);
}

function walls({ pairs }: CaseResult): string {
  const wall = (one: Measurement) => one.wallSeconds;
  const ours = pairs.map((pair) => pair.ours);
  const reference = pairs.map((pair) => pair.reference);
  return `${medianOf(ours, wall)} / ${medianOf(reference, wall)}`;
}

function measuredCells({ benchmark, result }: ReportedCase): string[] {
  const { pairs, kind } = result;
  const cpu = (one: Measurement) => one.cpuSeconds;
  const ratios = pairs.map(({ ours, reference }) =>
    (ours.wallSeconds / reference.wallSeconds).toFixed(2),
  );
  const ours = pairs.map((pair) => pair.ours);
  const reference = pairs.map((pair) => pair.reference);
  return [
    benchmark.name,
    benchmark.referenceName,
    kind,
    walls(result),
    `${medianOf(ours, cpu)} / ${medianOf(reference, cpu)}`,
    ratios.join(', '),
  ];
}

/** `texts` columns to the left, the others, figures, to the right. */
function table(
  headings: readonly string[],
  texts: number,
  rows: readonly (readonly string[])[],
): string {
  const rulers = headings.map((_heading, column) => (column < texts ? '---' : '---:'));
  return [headings, rulers, ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Of each case above its aim, what keeps it there. */
function limits(cases: readonly ReportedCase[]): string {
  const missing = cases.filter((one) => medianRatio(one.result) > aimOf(one));
  const names = new Set(missing.map(({ benchmark }) => benchmark));
  return [...names].map(({ name, limitedBy }) => `- **${name}**: ${limitedBy}`).join('\n');
}

function diskAlone(units: StoredResults['units'] = {}): string[] {
  const seconds = Object.values(units).map(({ diskSeconds }) => diskSeconds);
  if (seconds.length === 0) return [];
  return [
    `For comparison, writing 1 GiB to one file takes ${median(seconds).toFixed(2)} s, ` +
      'bypassing the page cache and syncing once.',
  ];
}

/** In the order of the table. */
const unitNames = {
  start: 'startup',
  read: 'reading logs',
  checksum: 'checksums',
  digest: 'digest',
  pack: 'compression',
  unpack: 'decompression',
} as const;

/** How much of each case goes to the parts that it cannot do without. */
function processorTime(
  cases: readonly ReportedCase[],
  { workload, units = {} }: Pick<StoredResults, 'workload' | 'units'>,
): string[] {
  const gibibytes = parseByteSize(workload.size) / 1024 ** 3;
  const names = ['start', 'read', 'checksum', 'digest', 'pack', 'unpack'] as const;
  const rows = cases.flatMap(({ benchmark, result }) => {
    const costs = units[result.kind];
    if (costs === undefined) return [];
    const all = median(result.pairs.map(({ ours }) => ours.cpuSeconds)) / gibibytes;
    const parts = names.map(
      (name) => (costs[name] * benchmark.passes[name]) / (name === 'start' ? gibibytes : 1),
    );
    const rest = all - parts.reduce((sum, part) => sum + part, 0);
    const figures = [all, ...parts, rest].map((seconds) => seconds.toFixed(2));
    return [[benchmark.name, result.kind, ...figures]];
  });
  if (rows.length === 0) return [];
  const headings = ['task', 'payload', 'total', ...names.map((name) => unitNames[name]), 'other'];
  return [
    '## CPU seconds per GiB',
    'Each component was measured in isolation and multiplied by the number of passes that the ' +
      'task makes. "Other" is the remainder: copying, writing, JavaScript and the database.',
    table(headings, 2, rows),
  ];
}

function memorySection(memory: readonly MemoryResult[]): string[] {
  if (memory.length === 0) return [];
  const rows = memory.map(({ name, kind, peak, longerPeak }) => {
    const more = longerPeak - peak;
    const figures = [peak, longerPeak, more].map((megabytes) => `${Math.round(megabytes)}`);
    return [name, kind, ...figures, more <= maxMoreMegabytes ? 'met' : 'missed'];
  });
  return [
    '## Memory with a longer log',
    `The goal is that a log ${longerBy} times as long needs at most ${maxMoreMegabytes} MB more. ` +
      'Each figure comes from one run of `npm run bench -- --only memory`.',
    table(['task', 'payload', 'peak MB', 'with the longer log', 'increase', 'result'], 2, rows),
  ];
}

export function benchmarkDocument(
  cases: readonly ReportedCase[],
  { workload, fleet, units, memory, machine }: Omit<StoredResults, 'results'>,
): string {
  const aims = table(
    ['task', 'payload', 'ratio', 'CPU ratio', 'goal', 'result', 'peak MB', 'event loop p99 ms'],
    2,
    cases.map(aimCells),
  );
  const measured = table(
    ['task', 'reference', 'payload', 'wall s', 'CPU s', 'ratio of each pair'],
    3,
    cases.map(measuredCells),
  );
  const parts = [
    '# Benchmarks of offline commands',
    '`npm run bench` generates this page from benchmarks.json. Do not edit it by hand. See also ' +
      'the benchmarks of the [storage host](benchmarks-host.md) and of ' +
      '[large fleets](benchmarks-scale.md).',
    '## Method',
    `Measured on ${machine}.`,
    howMeasured(workload),
    '## Results',
    "The ratio is Quorumshift's wall time divided by that of the " +
      '[reference tool](#raw-times) for the same task, so below 1 Quorumshift is faster. The CPU ' +
      'ratio compares CPU time, and depends less on the machine. A validated move is one ' +
      '`quorumshift copy`, unless it goes through a pipe.\n\n' +
      `The goals for memory and event loop delay are ${maxPeakMegabytes} MB and ` +
      `${maxEventLoopMs} ms. Figures above them are bold.`,
    aims,
    '## Why some goals are missed',
    ...diskAlone(units),
    limits(cases),
    ...processorTime(cases, { workload, units }),
    ...memorySection(memory),
    '## Raw times',
    'Each cell has the median of Quorumshift, then that of the reference. CPU time is user plus ' +
      'system time. The reference was measured again for each row, so compare times only within ' +
      'a row.',
    measured,
    ...(fleet === null ? [] : ['## Overhead of a rollout', fleetSection(fleet)]),
  ];
  return `${parts.join('\n\n')}\n`;
}

function fleetSection({ shape, pairs }: FleetResult): string {
  const { clusters, members, machines, window } = shape;
  const ratios = pairs.map(({ ours, reference }) => ours.wallSeconds / reference.wallSeconds);
  const cells = (name: string, runs: readonly FleetRun[]) => {
    const pick = (of: (run: FleetRun) => number, digits: number) =>
      median(runs.map(of)).toFixed(digits);
    const rate = (run: FleetRun) => run.activities / run.wallSeconds;
    return [
      name,
      pick((run) => run.activities, 0),
      pick((run) => run.wallSeconds, 1),
      pick(rate, 1),
    ];
  };
  const rows = [
    cells(
      'rollout',
      pairs.map(({ ours }) => ours),
    ),
    cells(
      'no-ops',
      pairs.map(({ reference }) => reference),
    ),
  ];
  return (
    `This benchmark rolls out ${clusters} clusters of ${members} members on ${machines} ` +
    `simulated machines, ${window} clusters at a time, with real workflows and activities and ` +
    `with storage in memory. The reference is ${clusters} child workflows that run the same ` +
    'number of no-op activities. Both use the same Temporal development server (SQLite in ' +
    'memory, synced on every commit). The figures are medians.\n\n' +
    `${table(['run', 'activities', 'wall s', 'activities per second'], 1, rows)}\n\n` +
    `The median ratio of wall times is ${median(ratios).toFixed(2)} ` +
    `(pairs: ${ratios.map((ratio) => ratio.toFixed(2)).join(', ')}).`
  );
}

function howMeasured({ size, entryBytes, seed }: Workload): string {
  return (
    `- **Data.** The log has ${size} of ${entryBytes}-byte entries (seed ${seed}). The "text" ` +
    'payload resembles a service\'s log and compresses about 3:1 with LZ4. The "random" payload ' +
    'is incompressible.\n' +
    '- **Runs.** After one warm-up run each, Quorumshift and the reference run in pairs, in ' +
    'alternating order and with a warm page cache. The clock stops when the result is durable. ' +
    'Each pair gives one ratio, and the tables show the median.\n' +
    "- **Memory** is the kernel's high-water mark of resident memory (VmHWM), including the " +
    'program. Memory and event loop delay are the maximum over all pairs and all processes of a ' +
    'pipeline.'
  );
}
