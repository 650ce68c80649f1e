/**
 * What a run came to: names the files that failed, each with the command that repeats it, and
 * leaves the counts and durations to `npm test` in the file that QUORUMSHIFT_TEST_SUMMARY names.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';

import type { Reporter, SerializedError, TestCase, TestModule } from 'vitest/node';

import type { TestOutcome } from './proven.ts';
import { skipReason } from './skip-reasons.ts';

export interface RunSummary {
  readonly passed: number;
  readonly failed: number;
  /** What failed, and the first line of why: said again at the very end. */
  readonly failures: readonly string[];
  /** For each file with skipped tests: the reason, and their names. */
  readonly skipped: readonly string[];
  /** For proven.ts. */
  readonly outcomes: readonly TestOutcome[];
  /** Of each file that passed: see durations.ts. */
  readonly seconds: Readonly<Record<string, number>>;
}

export class RunReport implements Reporter {
  /** At once: a run that is cut off never comes to its end. */
  onTestCaseResult(test: TestCase): void {
    for (const failure of failureOf(test)) console.log(`failed: ${failure}`);
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    const files = modules.map((module) => ({ module, path: relative('', module.moduleId) }));
    // One whose process died has not ended.
    const failed = files.filter(({ module }) => !['passed', 'skipped'].includes(module.state()));
    if (failed.length > 0) {
      console.log('\nFailed; each can be repeated by itself:');
      for (const { path } of failed) console.log(`  npm test -- ${path}`);
      console.log('');
    }
    const summary = process.env['QUORUMSHIFT_TEST_SUMMARY'];
    if (summary === undefined) return;
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const count = (state: string) => tests.filter((test) => test.result().state === state).length;
    // A file that never ended counts as a failure.
    const broken = failed.length > 0 ? 1 : 0;
    const passed = files.filter(({ module }) => module.state() === 'passed');
    const failures = [
      ...tests.flatMap(failureOf),
      ...modules.flatMap(failedSuitesOf),
      ...errors.map(firstLine),
    ];
    const result: RunSummary = {
      passed: count('passed'),
      failed: Math.max(failures.length, broken),
      failures,
      skipped: modules.flatMap(skippedOf),
      outcomes: tests.map(outcomeOf),
      seconds: Object.fromEntries(passed.map(({ module, path }) => [path, secondsOf(module)])),
    };
    writeFileSync(summary, JSON.stringify(result));
  }
}

function outcomeOf(test: TestCase): TestOutcome {
  const file = relative('dist/test', test.module.moduleId);
  return { file, name: test.fullName, hasPassed: test.result().state === 'passed' };
}

function skippedOf({ children, moduleId }: TestModule): string[] {
  const names = new Set([...children.allTests('skipped')].map(({ name }) => name));
  if (names.size === 0) return [];
  const reason = skipReason(readFileSync(moduleId, 'utf8'));
  return [[`${relative('', moduleId)} (${reason})`, ...names].join('\n    ')];
}

function failureOf(test: TestCase): string[] {
  const { state, errors } = test.result();
  if (state !== 'failed') return [];
  const path = relative('', test.module.moduleId);
  return [`${path} > ${test.fullName}: ${errors.map(firstLine).join('; ')}`];
}

function firstLine({ message }: { readonly message: string }): string {
  return message.split('\n', 1)[0] ?? '';
}

function secondsOf(module: TestModule): number {
  const { environmentSetupDuration, prepareDuration, collectDuration, setupDuration, duration } =
    module.diagnostic();
  const ms =
    environmentSetupDuration + prepareDuration + collectDuration + setupDuration + duration;
  return Math.round(ms / 100) / 10;
}

/** A set-up or an import that fails: vitest counts the tests behind it as skipped. */
function failedSuitesOf(module: TestModule): string[] {
  const errors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
  return errors.map((error) => `${relative('', module.moduleId)}: ${firstLine(error)}`);
}
