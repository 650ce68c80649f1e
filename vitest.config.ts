import { defineConfig } from 'vitest/config';

import { lightNode } from './test/setup/process-environment.ts';
import { LongestFirst } from './test/setup/run/longest-first.ts';
import { RunReport } from './test/setup/run/run-report.ts';
import { filesAtOnce } from './test/setup/run/slots.ts';
import { timeLimits } from './test/setup/time-limits.ts';

const report = new RunReport();

// Tests run as compiled by `npm run build`, so that worker threads, spawned processes and the
// workflow bundle are the files that ship.
export default defineConfig({
  // Added here, because `--reporter` replaces the configured reporters.
  plugins: [
    {
      name: 'run-report',
      configureVitest: ({ vitest }) => void vitest.config.reporters.push(report),
    },
  ],
  test: {
    include: ['dist/test/**/*.test.js'],
    globalSetup: ['dist/test/setup/global-setup.js'],
    setupFiles: [
      'dist/test/setup/run/admit-file.js',
      'dist/test/setup/run/running-test.js',
      'dist/test/setup/seeded-properties.js',
      'dist/test/setup/temporary-directory.js',
    ],
    reporters: ['default'],
    onUnhandledError: (error) => report.noteUnhandled(error),
    sequence: { sequencer: LongestFirst, setupFiles: 'list' },
    // As Node loads them by itself: vitest rewrites the test files alone.
    server: { deps: { external: [/\/dist\/(?!.*\.test\.js$)/] } },
    pool: 'forks',
    execArgv: lightNode,
    maxWorkers: filesAtOnce,
    testTimeout: timeLimits.test,
    hookTimeout: timeLimits.test,
    expect: { poll: { timeout: timeLimits.wait } },
  },
});
