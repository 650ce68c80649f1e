/** docs/internals/benchmarks.md: every aim with today's figure, then what was measured. */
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
    `${work} (${kind}): ${today}, aim ${aim}: ${judgement}; of processor time ${cpu}; ` +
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
    `The disk alone takes ${median(seconds).toFixed(2)} s for 1 GiB in one file, written ` +
      'past the page cache and synced once.',
  ];
}

/** In the order of the table. */
const unitNames = {
  start: 'starting',
  read: 'reading logs',
  checksum: 'checksums',
  digest: 'digest',
  pack: 'LZ4',
  unpack: 'un-LZ4',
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
  const headings = ['work', 'payload', 'all', ...names.map((name) => unitNames[name]), 'the rest'];
  return [
    '## Processor seconds for each GiB',
    'What limits each work. The parts were measured alone, each as often as the work needs it. The ' +
      'rest is copying, writing, JavaScript and the database.',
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
    `A log that is ${longerBy} times as long should take at most ${maxMoreMegabytes} MB more. Each ` +
      'figure is of one run, by `npm run bench -- --only memory`.',
    table(['work', 'payload', 'peak MB', 'with the longer log', 'more', 'judgement'], 2, rows),
  ];
}

export function benchmarkDocument(
  cases: readonly ReportedCase[],
  { workload, fleet, units, memory, machine }: Omit<StoredResults, 'results'>,
): string {
  const aims = table(
    ['work', 'payload', 'ratio', 'CPU ratio', 'aim', 'judgement', 'peak MB', 'event loop p99 ms'],
    2,
    cases.map(aimCells),
  );
  const measured = table(
    ['work', 'reference', 'payload', 'wall s', 'CPU s', 'ratio of each pair'],
    3,
    cases.map(measuredCells),
  );
  const parts = [
    '# Benchmarks',
    'Written by `npm run bench` from docs/internals/benchmarks.json; do not edit by hand.',
    '## Aims',
    'Quorumshift is compared with the plain tool for the same job. The ratio is its wall time ' +
      "divided by the tool's; below 1 Quorumshift is faster. The CPU ratio is the same of processor " +
      'time, which depends less on the machine.\n\n' +
      `Memory should stay below ${maxPeakMegabytes} MB and the event loop's delay below ` +
      `${maxEventLoopMs} ms. Figures above that are bold.`,
    aims,
    '## Why some miss their aim',
    ...diskAlone(units),
    limits(cases),
    ...processorTime(cases, { workload, units }),
    ...memorySection(memory),
    '## Measured',
    'Seconds are medians, of Quorumshift / of the reference. CPU is user and system time together.',
    measured,
    ...(fleet === null ? [] : ['## Fleets', fleetSection(fleet)]),
    '## How',
    howMeasured(workload),
    `Machine: ${machine}.`,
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
    `A rollout of ${clusters} clusters of ${members} members on ${machines} simulated machines, ` +
    `${window} clusters at once: real workflows and activities, storage in memory. It is compared ` +
    `with ${clusters} child workflows that run as many activities which do nothing. Both use the ` +
    'same Temporal development server (SQLite in memory, synced on every commit). Figures are ' +
    'medians of the pairs.\n\n' +
    `${table(['run', 'activities', 'wall s', 'activities a second'], 1, rows)}\n\n` +
    `Ratio of wall times: ${median(ratios).toFixed(2)}; of each pair: ` +
    `${ratios.map((ratio) => ratio.toFixed(2)).join(', ')}.`
  );
}

function howMeasured({ size, entryBytes, seed }: Workload): string {
  return (
    `- **Data**: ${size} of ${entryBytes}-byte entries, seed ${seed}. "text" looks like a ` +
    'service\'s log and compresses about 3:1 by LZ4; "random" does not compress.\n' +
    '- **Runs**: Quorumshift and the reference run in pairs of alternating order, after one ' +
    'uncounted run of each. The page cache is warm for both. Every result is durable before the ' +
    "clock stops. A ratio is the median of its pairs'.\n" +
    "- **Memory** is the kernel's high-water mark of resident memory (VmHWM), program included. " +
    "Memory and the event loop's delay are the largest of all pairs and all processes of a pipe."
  );
}
