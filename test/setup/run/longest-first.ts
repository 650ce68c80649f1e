/** The order of the test files. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

import { sourceOf } from '../suites.ts';
import { knownDurations } from './durations.ts';
import { mayShareProcess } from './shared-processes.ts';
import { weightOf } from './slots.ts';

/** Assumed for each slot of a file that was never measured. */
const unknownSeconds = 120;

/**
 * Begins with the longest files, so that none is left over alone at the end. Heavy and light files
 * take turns by their share of the time, so that the light ones fill the slots between the others.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(specifications: TestSpecification[]): Promise<TestSpecification[]> {
    const durations = knownDurations();
    const files = specifications.map((specification) => {
      const file = sourceOf(specification.moduleId);
      const weight = weightOf(file);
      const seconds = durations[file]?.seconds ?? unknownSeconds * weight;
      return { specification, isHeavy: weight > 1, seconds };
    });
    const sorted = [true, false]
      .flatMap((isHeavy) => spread(files.filter((file) => file.isHeavy === isHeavy)))
      .toSorted((a, b) => a.start - b.start)
      .map(({ specification }) => specification);
    if (this.ctx.config.isolate) return sorted;
    // Vitest keeps a process only if the next file can use it.
    const sharing = sorted.filter(({ moduleId }) => mayShareProcess(moduleId));
    return [...sorted.filter((one) => !sharing.includes(one)), ...sharing];
  }
}

/** Gives each file its start, as the fraction of the time that the longer ones take. */
function spread<File extends { readonly seconds: number }>(
  files: readonly File[],
): (File & { readonly start: number })[] {
  const total = files.reduce((sum, { seconds }) => sum + seconds, 1);
  let before = 0;
  return files
    .toSorted((a, b) => b.seconds - a.seconds)
    .map((file) => {
      const start = before / total;
      before += file.seconds;
      return { ...file, start };
    });
}
