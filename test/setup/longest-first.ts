/** The test files that take longest begin first, so that none is left over alone at the end. */
import { relative } from 'node:path';

import { BaseSequencer, type TestSpecification } from 'vitest/node';

import { committedDurations, ownDurations, readDurations } from './durations.ts';

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const seconds = readDurations(ownDurations, committedDurations);
    const pathOf = ({ moduleId }: TestSpecification) => relative(this.ctx.config.root, moduleId);
    // One that is not known yet may be long.
    const of = (file: TestSpecification) => seconds[pathOf(file)] ?? Infinity;
    return files.toSorted((a, b) => (of(a) === of(b) ? 0 : of(b) - of(a)));
  }
}
