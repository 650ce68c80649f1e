/**
 * Prints each failure at once and in full, because a run that is cut off never reaches its summary.
 * It also stores all results for `npm test`.
 */
import { readFileSync } from 'node:fs';

import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node';

import { sourceOf } from '../suites.ts';
import { storeResult } from './run-results.ts';
import { skipReason } from './skip-reasons.ts';

interface ReportedError {
  readonly message?: string;
  readonly stack?: string;
}

export class RunReport implements Reporter {
  readonly #failed = new Set<string>();
  #vitest: Vitest | undefined;
  #isCancelled = false;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunStart(): void {
    this.#vitest?.onCancel(() => {
      this.#isCancelled = true;
    });
  }

  /** Stores an error at once. The configuration calls it, since reporters hear of it only last. */
  noteUnhandled(error: { readonly message?: string; readonly VITEST_TEST_PATH?: unknown }): void {
    const path = error.VITEST_TEST_PATH;
    this.#fail(typeof path === 'string' ? sourceOf(path) : '', 'unhandled error', [error]);
  }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    if (state === 'failed') this.#fail(sourceOf(test.module.moduleId), test.fullName, errors);
  }

  onTestModuleEnd(module: TestModule): void {
    const file = sourceOf(module.moduleId);
    // Vitest counts the tests behind a failed import or hook as skipped.
    const errors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
    if (errors.length > 0) this.#fail(file, 'outside its tests', errors);
    const outcomes = [...module.children.allTests()].map((test) => {
      return { file, name: test.fullName, hasPassed: test.result().state === 'passed' };
    });
    // A cancelled run, as with `--bail`, skips the remaining tests of each running file.
    const hasPassed = module.ok() && !this.#failed.has(file) && !this.#isCancelled;
    storeResult({
      file,
      hasPassed,
      outcomes,
      skipped: skippedOf(module, errors.length > 0),
      cost: module.meta().cost ?? null,
    });
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    // One whose process died has not ended.
    const failed = modules.filter((module) => !['passed', 'skipped'].includes(module.state()));
    if (failed.length === 0) return;
    console.log('\nFailed; each can be repeated by itself:');
    for (const { moduleId } of failed) console.log(`  npm test -- test/${sourceOf(moduleId)}`);
    console.log('');
  }

  #fail(file: string, subject: string, errors: readonly ReportedError[]): void {
    const reasons = errors.map(({ message }) => message?.split('\n', 1)[0]);
    const failure = `${file} > ${subject}: ${reasons.join('; ')}`;
    console.log(`failed: ${failure}`);
    for (const { message = '', stack = message } of errors)
      console.log(stack.replaceAll(/^/gm, '    '));
    this.#failed.add(file);
    storeResult({ file, failure });
  }
}

function skippedOf({ children, moduleId }: TestModule, hasSetUpFailed: boolean): string | null {
  const names = new Set([...children.allTests('skipped')].map(({ name }) => name));
  if (names.size === 0) return null;
  const reason = skipReason(readFileSync(moduleId, 'utf8'), hasSetUpFailed);
  return [`${sourceOf(moduleId)} (${reason})`, ...names].join('\n    ');
}
