/** The lists of test/setup/long-files.ts leave each suite what it must prove. */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import { committedDurations, readDurations } from '../setup/durations.ts';
import { gateAndAll, onlyAll } from '../setup/long-files.ts';
import { filesAtOnce, filesOf, matches, type Suite } from '../setup/suites.ts';

/** The gate runs at least one of the files of each kind. */
const kinds = {
  Go: /^integrations\/go\//,
  'C++': /^integrations\/cpp\/(?!earlier-host)/,
  crash: /crash\.test/,
  'power loss': /power-loss\.test/,
  soak: /^soak\/.*soak\.test/,
  browser: /^web\/(?!screenshots)/,
  'API fuzzing': /^api\/schemathesis/,
  simulator: /^simulation\//,
  replay: /^e2e\/replay/,
  upgrade: /^e2e\/fleet\/upgrade/,
};

/** Names of tests that run only with QUORUMSHIFT_LONG=1, and so prove nothing in a suite. */
const longTests = /\.runIf\(\s*isLong\b.*?\)\(\s*(['"`]).*?\1/g;

function clausesOf(suite: Suite): Set<string> {
  const texts = filesOf(suite).map((file) => readFileSync(`test/${file}`, 'utf8'));
  return new Set(
    texts.flatMap((text) => text.replaceAll(longTests, '').match(/\[[A-Z]+-?\d+\]/g) ?? []),
  );
}

test('each listed file exists, and is listed once', () => {
  const [entries, files] = [[...gateAndAll, ...onlyAll], filesOf('all')];
  expect(entries.filter((entry) => !files.some((file) => matches(entry, file)))).toEqual([]);
  const entriesOf = (file: string) => entries.filter((entry) => matches(entry, file));
  expect(files.filter((file) => entriesOf(file).length > 1)).toEqual([]);
});

test('npm test proves every clause', () => {
  const proven = clausesOf('quick');
  expect(proven.size).toBeGreaterThan(80);
  expect([...clausesOf('all')].filter((clause) => !proven.has(clause))).toEqual([]);
});

test.for(Object.entries(kinds))('the gate has a test of this kind: %s', ([, kind]) => {
  expect(filesOf('gate')).toContainEqual(expect.stringMatching(kind));
});

test.for([
  { suite: 'quick', minutes: 7 },
  { suite: 'gate', minutes: 30 },
] as const)('the committed durations of $suite fit into $minutes minutes', ({ suite, minutes }) => {
  const durations = readDurations(committedDurations);
  const seconds = filesOf(suite)
    .map((file) => durations[`dist/test/${file.replace(/\.ts$/, '.js')}`] ?? 0)
    .reduce((sum, each) => sum + each, 0);
  // A duration is wall time, measured beside the other files that ran at once.
  expect(seconds / filesAtOnce / 60).toBeLessThan(minutes);
});
