import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import type { Family } from '../../../../storage/contracts.ts';
import { localFamily } from '../../../../storage/families/local/family.ts';
import { damageChecks, killChecks } from '../../../../storage/testing/fault-checks.ts';
import { correct, lateEntries, lateRemoval, lateVote, unchecked } from './one-file-family.ts';

/** Runs the cases whose names begin so. @returns the warnings */
async function check(family: Family, beginning = ''): Promise<string[]> {
  const scratch = await mkdtemp(join(tmpdir(), 'quorumshift-faults-'));
  onTestFinished(() => rm(scratch, { recursive: true }));
  const warnings: string[] = [];
  const modules = [join(import.meta.dirname, 'one-file-family.js')];
  const options = { family, modules, scratch, warn: (line: string) => void warnings.push(line) };
  for (const one of [...killChecks(options).cases, ...damageChecks(options).cases]) {
    if (one.name.startsWith(beginning)) await one.run();
  }
  return warnings;
}

test('a correct family passes, and its store is closed once [FAM-7]', async () => {
  expect(await check(correct)).toEqual([]);
});

test.each([
  ['an append', lateEntries],
  ['a vote survives', lateVote],
  ['a truncation of the end', lateRemoval],
])('a family that writes after its acknowledgement fails "%s" [LOG-1]', async (name, family) => {
  await expect(check(family, name)).rejects.toThrow('deep-equal');
});

test('wrong data fails a family, unless its format belongs to another program [FAM-11]', async () => {
  await expect(check(unchecked, 'a flipped')).rejects.toThrow(
    /served wrong data .* in db\/store\./,
  );
  expect(await check(localFamily, 'a flipped')).toEqual([
    expect.stringMatching(/served wrong data .*snapshot\//),
  ]);
});
