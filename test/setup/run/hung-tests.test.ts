import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';

import { makeHungTests, type HungTests } from './hung-tests.ts';

const blockedMs = 60_000;
const longAgo = new Date(Date.now() - 2 * blockedMs);

let hung: HungTests;
let reported: string[];

beforeEach(async () => {
  reported = [];
  hung = await makeHungTests((lost) => reported.push(lost));
});

afterEach(() => hung.close());

/**
 * Starts a process that stands in for a test, and writes its note. On return the process has its
 * threads. It exits with code 3 when its input ends.
 */
async function testProcess(name: string) {
  const script = 'console.log(); process.stdin.resume().on("end", () => process.exit(3))';
  const child = spawn(process.execPath, ['-e', script]);
  const ended = once(child, 'exit');
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  const note = join(hung.directory, `${child.pid}`);
  await writeFile(note, name);
  return { child, ended, note };
}

test('a test process that no longer answers is named and killed; one that answers goes on', async () => {
  const blocked = await testProcess('blocked');
  const answering = await testProcess('answering');
  await utimes(blocked.note, longAgo, longAgo);

  hung.end(blockedMs);
  expect(await blocked.ended).toEqual([null, 'SIGKILL']);
  hung.end(blockedMs);
  answering.child.kill();
  expect(await answering.ended).toEqual([null, 'SIGTERM']);
  expect(reported).toEqual(['hung, and killed after 60 s without a sign of life: blocked']);
  expect(await readdir(hung.directory)).toEqual([]);
});

test('a test process is left alone when one of its threads has the id of an old note', async () => {
  const { child, ended } = await testProcess('answering');
  const threads = await readdir(`/proc/${child.pid}/task`);
  const note = join(hung.directory, threads.find((id) => id !== `${child.pid}`) ?? '');
  await writeFile(note, 'ended long ago');
  await utimes(note, longAgo, longAgo);

  hung.end(blockedMs);
  child.stdin.end();
  expect(await ended).toEqual([3, null]);
});

test('a test process that dies is named, with its signal or its exit code', async () => {
  const crashed = await testProcess('crashed');
  const left = await testProcess('left');
  process.kill(crashed.child.pid ?? NaN, 'SIGKILL');
  await crashed.ended;
  left.child.stdin.end();
  await left.ended;
  expect(reported).toEqual([
    'its process ended by SIGKILL: crashed',
    'its process ended by exit 3: left',
  ]);
});
