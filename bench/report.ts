/** The tables that `npm run bench` prints. */
import type { BenchmarkCase } from './cases.ts';
import type { FleetResult } from './fleet.ts';
import { median, type Measurement } from './measure.ts';
import { longerBy, type MemoryResult } from './memory.ts';
import type { PayloadKind } from './payload-source.ts';
import { judged, table } from './table.ts';
import type { UnitCosts } from './unit-costs.ts';

/** The product's bounds on every case. */
const maxPeakMegabytes = 140;
const maxEventLoopMs = 20;
/** With the longer log. */
const maxMoreMegabytes = 16;

export type Pair = Readonly<Record<'ours' | 'reference', Measurement>>;

export interface CaseResult {
  readonly benchmark: BenchmarkCase;
  /** One pair for each round. */
  readonly pairs: readonly Pair[];
}

function bounded(value: number, limit: number, digits: number): string {
  return judged(value.toFixed(digits), value <= limit);
}

/** The median of the ratios of each pair, so that a slow minute of the machine counts for both. */
function ratio(pairs: readonly Pair[], of: 'wallSeconds' | 'cpuSeconds'): number {
  return median(pairs.map(({ ours, reference }) => ours[of] / reference[of]));
}

function largest(pairs: readonly Pair[], of: 'peakMegabytes' | 'eventLoopP99Ms'): number {
  return Math.max(...pairs.map(({ ours }) => ours.probe?.[of] ?? Number.NaN));
}

/** Followed by the cause of each missed goal. */
export function caseTable(results: readonly CaseResult[], kind: PayloadKind): string {
  const figures = ['seconds', 'ratio', 'goal', 'CPU ratio', 'peak MB', 'event loop p99 ms'];
  const rows = results.map(({ benchmark, pairs }) => [
    benchmark.name,
    benchmark.referenceName,
    median(pairs.map(({ ours }) => ours.wallSeconds)).toFixed(1),
    bounded(ratio(pairs, 'wallSeconds'), benchmark.aim[kind], 2),
    benchmark.aim[kind].toFixed(2),
    ratio(pairs, 'cpuSeconds').toFixed(2),
    bounded(largest(pairs, 'peakMegabytes'), maxPeakMegabytes, 0),
    bounded(largest(pairs, 'eventLoopP99Ms'), maxEventLoopMs, 1),
  ]);
  const causes = results
    .filter(({ benchmark, pairs }) => ratio(pairs, 'wallSeconds') > benchmark.aim[kind])
    .map(({ benchmark }) => `- ${benchmark.name}: ${benchmark.limitedBy}`);
  return [table([`task (${kind})`, 'reference', ...figures], rows), '', ...causes].join('\n');
}

/**
 * Each part is measured alone and multiplied by the passes that the task makes. "other" is the
 * remainder: copying, writing, JavaScript and the database.
 */
export function cpuTable(results: readonly CaseResult[], costs: UnitCosts, bytes: number): string {
  const gibibytes = bytes / 1024 ** 3;
  const names = ['start', 'read', 'checksum', 'digest', 'pack', 'unpack'] as const;
  const rows = results.map(({ benchmark, pairs }) => {
    const all = median(pairs.map(({ ours }) => ours.cpuSeconds)) / gibibytes;
    const parts = names.map(
      (name) => (costs[name] * benchmark.passes[name]) / (name === 'start' ? gibibytes : 1),
    );
    const rest = all - parts.reduce((sum, part) => sum + part, 0);
    return [benchmark.name].concat([all, ...parts, rest].map((seconds) => seconds.toFixed(2)));
  });
  return table(['CPU seconds per GiB', 'total', ...names, 'other'], rows);
}

export function memoryTable(results: readonly MemoryResult[]): string {
  const rows = results.map(({ name, kind, peak, longerPeak }) => [
    name,
    kind,
    peak.toFixed(0),
    bounded(longerPeak - peak, maxMoreMegabytes, 0),
  ]);
  return table(['task', 'payload', 'peak MB', `more with ${longerBy} times the log`], rows);
}

export function fleetTable({ shape, pairs }: FleetResult): string {
  const cells = [
    `${shape.clusters}`,
    median(pairs.map(({ ours }) => ours.activities)).toFixed(0),
    median(pairs.map(({ ours }) => ours.wallSeconds)).toFixed(1),
    median(pairs.map(({ ours, reference }) => ours.wallSeconds / reference.wallSeconds)).toFixed(2),
  ];
  return table(['clusters', 'activities', 'seconds', 'ratio to no-ops'], [cells]);
}
