/**
 * The results of a run, as JSON lines that are appended as they come. A run that is cut off
 * therefore keeps them, and `npm test -- --all --continue` adds to the same file.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

import type { TestOutcome } from '../proven.ts';
import type { FileCost } from './durations.ts';

export interface Failure {
  /** The source below `test/`. It is empty for an error that belongs to no file. */
  readonly file: string;
  /** What failed, and the first line of why. */
  readonly failure: string;
}

export interface FileEnd {
  readonly file: string;
  readonly hasPassed: boolean;
  readonly outcomes: readonly TestOutcome[];
  /** The reason for its skipped tests, and their names. */
  readonly skipped: string | null;
  readonly cost: FileCost | null;
}

export type Result = Failure | FileEnd;

/** Adds to the results of this run, if `npm test` has named a file for them. */
export function storeResult(result: Result): void {
  const path = process.env['QUORUMSHIFT_TEST_RESULTS'];
  if (path !== undefined) appendResult(path, result);
}

export function appendResult(path: string, result: Result): void {
  // The newline comes first, so that a line which a power loss has cut spoils no later one.
  appendFileSync(path, `\n${JSON.stringify(result)}`);
}

export function readResults(path: string): Result[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  return lines.flatMap((line): Result[] => {
    try {
      return [JSON.parse(line)];
    } catch {
      return [];
    }
  });
}

/** Returns the files whose last result is a pass. They need not run again. */
export function passedFiles(results: readonly Result[]): FileEnd[] {
  const last = new Map(results.map((result) => [result.file, result]));
  return endsIn([...last.values()]).filter(({ hasPassed }) => hasPassed);
}

export function endsIn(results: readonly Result[]): FileEnd[] {
  return results.filter((result) => 'outcomes' in result);
}

export function failuresIn(results: readonly Result[]): string[] {
  return results.filter((result) => 'failure' in result).map(({ failure }) => failure);
}
