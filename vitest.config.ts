import { defineConfig } from 'vitest/config';

import { lightNode } from './test/setup/process-environment.ts';
import { LongestFirst } from './test/setup/run/longest-first.ts';
import { RunReport } from './test/setup/run/run-report.ts';
import { sharingForks } from './test/setup/run/shared-processes.ts';
import { filesAtOnce } from './test/setup/run/slots.ts';
import { timeLimits } from './test/setup/time-limits.ts';

const report = new RunReport();
const setupFiles = [
  'run/admit-file',
  'run/running-test',
  'seeded-properties',
  'temporary-directory',
].map((name) => `dist/test/setup/${name}.js`);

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
    setupFiles,
    reporters: ['default'],
    onUnhandledError: (error) => report.noteUnhandled(error),
    sequence: { sequencer: LongestFirst, setupFiles: 'list' },
    // As Node loads them by itself: vitest rewrites only the test files, and the setup files,
    // which must run again for each file of a shared process.
    server: {
      deps: {
        inline: setupFiles.map((path) => new RegExp(`${path}$`)),
        external: [/\/dist\/(?!.*\.test\.js$)/],
      },
    },
    pool: sharingForks,
    execArgv: lightNode,
    maxWorkers: filesAtOnce,
    testTimeout: timeLimits.test,
    hookTimeout: timeLimits.test,
    expect: { poll: { timeout: timeLimits.wait } },
  },
});
