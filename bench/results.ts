/**
 * Measurements on disk (docs/internals/benchmarks.json), so that a run of some cases replaces
 * theirs in the document and keeps the others. Results of another size, entry size or seed are not
 * comparable and are dropped.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

import type { FleetResult } from './fleet.ts';
import { median, type Measurement } from './measure.ts';
import type { MemoryResult } from './memory.ts';
import type { PayloadKind } from './payload-source.ts';
import type { UnitCosts } from './unit-costs.ts';

/** What one case measured for one kind of payload. */
export interface CaseResult {
  /** {@link BenchmarkCase.name}. */
  readonly name: string;
  readonly kind: PayloadKind;
  /** One pair for each round. */
  readonly pairs: readonly { readonly ours: Measurement; readonly reference: Measurement }[];
}

/** What every result of a document was measured on. */
export interface Workload {
  readonly size: string;
  readonly entryBytes: number;
  readonly seed: number;
}

export type Units = Readonly<Partial<Record<PayloadKind, UnitCosts>>>;

export interface StoredResults {
  readonly workload: Workload;
  readonly results: readonly CaseResult[];
  /** Null: never measured. It is of no workload. */
  readonly fleet: FleetResult | null;
  /** Of the machine and payload; absent: not measured yet. */
  readonly units?: Units | undefined;
  readonly memory: readonly MemoryResult[];
  /** Where cases were measured last. */
  readonly machine: string;
}

/** The stored results of the same workload, with those of the same case and kind replaced. */
export function mergedResults(
  path: string,
  { workload, results, fleet, units, memory, machine }: StoredResults,
): StoredResults {
  const stored = readResults(path);
  const same = JSON.stringify(stored?.workload) === JSON.stringify(workload);
  const kept = same ? stored : null;
  return {
    workload,
    results: replaced(kept?.results ?? [], results),
    memory: replaced(kept?.memory ?? [], memory),
    machine: results.length === 0 && kept !== null ? kept.machine : machine,
    fleet: fleet ?? stored?.fleet ?? null,
    units: { ...kept?.units, ...units },
  };
}

function replaced<Result extends Pick<CaseResult, 'name' | 'kind'>>(
  before: readonly Result[],
  measured: readonly Result[],
): Result[] {
  const isNew = (old: Result) =>
    measured.some(({ name, kind }) => name === old.name && kind === old.kind);
  return [...before.filter((old) => !isNew(old)), ...measured];
}

function readResults(path: string): StoredResults | null {
  if (!existsSync(path)) return null;
  return JSON.parse(readFileSync(path, 'utf8')) as StoredResults;
}

export function writeResults(path: string, stored: StoredResults): void {
  writeFileSync(path, `${JSON.stringify(stored, null, 1)}\n`);
}

/** The median of the ratios of each pair, so that a slow minute of the machine counts for both. */
export function medianRatio({ pairs }: CaseResult): number {
  return median(pairs.map(({ ours, reference }) => ours.wallSeconds / reference.wallSeconds));
}

/** The same of processor time, which carries over to other machines. */
export function medianCpuRatio({ pairs }: CaseResult): number {
  return median(pairs.map(({ ours, reference }) => ours.cpuSeconds / reference.cpuSeconds));
}

/** The largest resident memory of ours in any pair, in 10^6 bytes. */
export function peakMegabytes({ pairs }: CaseResult): number {
  return Math.max(...pairs.map(({ ours }) => ours.probe?.peakMegabytes ?? Number.NaN));
}

/** The 99th percentile of our event loop's delay, the largest of the pairs. */
export function eventLoopP99Ms({ pairs }: CaseResult): number {
  return Math.max(...pairs.map(({ ours }) => ours.probe?.eventLoopP99Ms ?? Number.NaN));
}
