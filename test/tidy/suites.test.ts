/** The lists in test/setup/ leave each suite what it must prove. */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { gateAndAll } from '../setup/long-files.ts';
import { onlyAll } from '../setup/outside-gate.ts';
import type { FileCost } from '../setup/run/durations.ts';
import { filesOf, matches, partOf, parts, type Suite } from '../setup/suites.ts';
import { clausesIn, kinds, unproven } from '../setup/proven.ts';

/** Names of tests that run only with `--all` or QUORUMSHIFT_LONG=1, and so prove nothing. */
const longTests = /\.runIf\(\s*(?:isLong|isExhaustive)\b.*?\)\(\s*(['"`]).*?\1/g;

/** Under an hour on two cores, so that a machine in a slow phase still ends in 90 minutes. */
const gateCpuSeconds = 5_500;

function clausesOf(suite: Suite): Set<string> {
  const texts = filesOf(suite).map((file) => readFileSync(`test/${file}`, 'utf8'));
  return new Set(
    texts.flatMap((text) => clausesIn(suite === 'all' ? text : text.replaceAll(longTests, ''))),
  );
}

test('each listed file exists, and is listed once', () => {
  const [entries, files] = [[...gateAndAll, ...Object.keys(onlyAll)], filesOf('all')];
  expect(entries.filter((entry) => !files.some((file) => matches(entry, file)))).toEqual([]);
  const entriesOf = (file: string) => entries.filter((entry) => matches(entry, file));
  expect(files.filter((file) => entriesOf(file).length > 1)).toEqual([]);
});

test('the gate proves every clause', () => {
  const proven = clausesOf('gate');
  expect(proven.size).toBeGreaterThan(80);
  expect([...clausesOf('all')].filter((clause) => !proven.has(clause))).toEqual([]);
});

test.for(Object.entries(kinds))('the gate has a test of this kind: %s', ([, kind]) => {
  expect(filesOf('gate')).toContainEqual(expect.stringMatching(kind));
});

test('each long file of the gate has a stored CPU time, and the gate is within its budget', () => {
  const stored: Record<string, FileCost> = JSON.parse(
    readFileSync('test/setup/run/durations.json', 'utf8'),
  );
  const secondsOf = (file: string): number | undefined => stored[file]?.cpuSeconds;
  const remedy = 'Measure each with `npm test -- --gate --keep-durations test/<file>`';
  const unmeasured = gateAndAll.filter((file) => secondsOf(file) === undefined);
  expect(unmeasured, remedy).toEqual([]);
  const total = filesOf('gate').reduce((sum, file) => sum + (secondsOf(file) ?? 0), 0);
  expect(total, 'Move a file to test/setup/outside-gate.ts').toBeLessThan(gateCpuSeconds);
});

test('the gate has a run on real machines, which a machine without namespaces skips', () => {
  expect(filesOf('gate')).toContain('e2e/machines/migrate.test.ts');
});

test('CONTRIBUTING.md says when to run each file outside the gate', () => {
  const [, table = ''] =
    /### Journeys outside the gate([^#]*)/.exec(readFileSync('CONTRIBUTING.md', 'utf8')) ?? [];
  const named = table.match(/(?<=`test\/)[^`]+/g) ?? [];
  const outside = Object.keys(onlyAll);
  expect(outside.filter((file) => !named.some((start) => file.startsWith(start)))).toEqual([]);
  expect(named.filter((start) => !outside.some((file) => file.startsWith(start)))).toEqual([]);
});

test('a skipped test proves neither its clause nor its kind', () => {
  const passed = filesOf('gate').map((file) => ({ file, name: '[I1]', hasPassed: true }));
  expect(unproven(passed)).toEqual([]);
  const demo = { file: 'e2e/demo.test.ts', name: '[I1] [I2]', hasPassed: false };
  expect(unproven([...passed.filter(({ file }) => file !== demo.file), demo])).toEqual([
    '[I2]',
    'demo',
  ]);
});

test('no test draws a seed of its own', () => {
  const ownSeed = /env\['\w*SEED'\]|seed\b.*(?:Date\.now|Math\.random|randomInt)\(/i;
  expect(
    filesOf('all').filter((file) => ownSeed.test(readFileSync(`test/${file}`, 'utf8'))),
  ).toEqual([]);
});

test('every file belongs to a part, and the workflow runs every part', () => {
  const names = Object.keys(parts());
  expect(new Set(filesOf('all').map(partOf))).toEqual(new Set(names));
  const { jobs } = parse(readFileSync('.github/workflows/ci.yml', 'utf8'));
  expect(jobs).toHaveProperty('part.strategy.matrix.part', ['checks', ...names]);
});
