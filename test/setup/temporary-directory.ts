/**
 * Points `tmpdir()` of a test file, and of the processes that it starts, to memory. These tests
 * would otherwise spend half of their time waiting for syncs whose effect they cannot observe.
 * With `--all`, they use the disk.
 */
import { tmpdir } from 'node:os';

import { afterAll, expect, inject } from 'vitest';

import { matches, sourceOf } from './suites.ts';
import { isExhaustive } from './sampling.ts';

/**
 * Not for tests that depend on the disk's file system, that interrupt running work, or whose client
 * writes without a pause: in memory, such a client takes a whole core.
 */
const inMemory = [
  'activities/steps/',
  'decisions/',
  'e2e/hashicorp/',
  'host/disk-checks/',
  'host/mirror/live-rollback.test.ts',
  'host/replicas/moved-parts.test.ts',
  'host/replicas/never-empty.test.ts',
  'host/service/',
  'integrations/cpp/rocksdb-lost-flush.test.ts',
  'storage/families/damage/older-vote.test.ts',
];

const file = sourceOf(expect.getState().testPath ?? '');
if (!isExhaustive && inMemory.some((entry) => matches(entry, file))) {
  const usual = tmpdir();
  process.env['TMPDIR'] = inject('memoryDirectory');
  // The next file may run in this process.
  afterAll(() => void (process.env['TMPDIR'] = usual));
}
