import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';

import { eventually } from '../../e2e/support/eventually.ts';
import { appendResult, failuresIn, passedFiles, readResults, type FileEnd } from './run-results.ts';
import { skipReason } from './skip-reasons.ts';
import { serveSlots, slotCount, takeSlots } from './slots.ts';
import { lastSeed, resultsOfSeed, runsOfCommit } from './stored-runs.ts';

let root = '';

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-run-'));
});

afterEach(() => rm(root, { recursive: true }));

test('a heavy file waits for its slots, and a later light one does not overtake it', async () => {
  const path = join(root, 'slots');
  const server = await serveSlots(path);
  onTestFinished(() => void server.close());
  const ask = async (weight: number) => {
    const heard = new Promise<Socket>((resolve) => {
      server.once('connection', (socket) => socket.once('data', () => resolve(socket)));
    });
    const held = takeSlots(path, weight);
    const socket = await heard;
    const free = () => Promise.all([once(socket, 'close'), held.then((one) => one.destroy())]);
    return { isGranted: () => socket.bytesWritten > 0, free };
  };
  const files = [await ask(1), await ask(slotCount), await ask(1)];
  const seen = [];
  for (const file of files) {
    seen.push(files.map(({ isGranted }) => isGranted()));
    await file.free();
  }
  expect(seen).toEqual([
    [true, false, false],
    [true, true, false],
    [true, true, true],
  ]);
});

test('a continued run skips only what passed last, and still knows each first failure', () => {
  const path = join(root, 'results');
  const end = (file: string, hasPassed: boolean): FileEnd => ({
    file,
    hasPassed,
    outcomes: [],
    skipped: null,
    cost: null,
  });
  appendResult(path, { file: 'flaky', failure: 'a timeout' });
  appendResult(path, end('flaky', false));
  appendResult(path, end('broken', false));
  appendResult(path, end('late', true));
  appendResult(path, { file: 'late', failure: 'an unhandled error' });
  appendFileSync(path, '\n{"file":"cut","hasPassed":tr');
  appendResult(path, end('flaky', true));
  expect(passedFiles(readResults(path))).toEqual([end('flaky', true)]);
  expect(failuresIn(readResults(path))).toEqual(['a timeout', 'an unhandled error']);
});

test('results belong to one commit, and a changed checkout has none', () => {
  const checkout = join(root, 'checkout');
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com'];
  const git = (...args: string[]) => execFileSync('git', ['-C', checkout, ...identity, ...args]);
  const runs = () => runsOfCommit(checkout, { QUORUMSHIFT_CACHE: root });
  mkdirSync(checkout);
  git('init', '--quiet');
  git('commit', '--no-gpg-sign', '--allow-empty', '--message=first');
  const first = runs() ?? expect.fail('a clean checkout has results');
  for (const [time, seed] of ['9', '1', '5'].entries()) {
    writeFileSync(resultsOfSeed(first, seed), '');
    utimesSync(resultsOfSeed(first, seed), time, time);
  }
  expect(lastSeed(first)).toBe('5');
  writeFileSync(join(checkout, 'new.ts'), '');
  expect(runs()).toBeNull();
  git('add', '.');
  git('commit', '--no-gpg-sign', '--message=second');
  expect(lastSeed(runs() ?? first)).toBeUndefined();
});

test('a wait outlasts its limit while it sees new stages, but not in a loop of old ones', async () => {
  let looks = 0;
  const fifth = async () => ++looks % 5 === 0;
  await eventually('the end', fifth, { limitMs: 1, progress: () => `${looks}` });
  const inLoop = eventually('the end', fifth, { limitMs: 1, progress: () => `${looks % 2}` });
  await expect(inLoop).rejects.toThrow('without progress: the end');
});

test('a skipped test is blamed on its set-up only if that has failed', () => {
  expect([skipReason('', false), skipReason('', true)]).toEqual([
    'not selected',
    'its set-up has failed',
  ]);
});
