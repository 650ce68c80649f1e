/**
 * `npm test` and the gate make the same choices in every run: one seed, and a fixed sample of each
 * large set of cases. `npm test -- --all` runs every case, from a fresh seed.
 */
import { isLong } from './long.ts';

/** Every random test starts from it, also those of fast-check and Go. */
export const seed = Number(process.env['QUORUMSHIFT_SEED'] ?? 1);
if (!Number.isSafeInteger(seed) || seed < 0) {
  throw new Error('QUORUMSHIFT_SEED must be a whole number, such as the one that a run printed');
}

/** Set by `--all`. Use it for counts, and in `test.runIf` for a variant of another test. */
export const isExhaustive = isLong || process.env['QUORUMSHIFT_EXHAUSTIVE'] === '1';

export interface Sampling {
  readonly oneIn: number;
  /** Shifts the sample. Rows of a matrix that pass their index cover every column together. */
  readonly turn?: number;
}

/** Whether the case with this number runs. */
export function isSampled(index: number, { oneIn, turn = 0 }: Sampling): boolean {
  return isExhaustive || index % oneIn === turn % oneIn;
}

export function sample<Case>(cases: readonly Case[], sampling: Sampling): Case[] {
  return cases.filter((_, index) => isSampled(index, sampling));
}

/** The first number above `index` whose case runs, for a series whose length is unknown. */
export function nextSampled(index: number, sampling: Sampling): number {
  return isSampled(index + 1, sampling) ? index + 1 : nextSampled(index + 1, sampling);
}
