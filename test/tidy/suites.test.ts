/** The lists of test/setup/long-files.ts leave each suite what it must prove. */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import { gateAndAll, onlyAll } from '../setup/long-files.ts';
import { filesOf, matches, type Suite } from '../setup/suites.ts';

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
  kill: /^e2e\/failures\/kill/,
  'live migration': /^e2e\/replica\/live/,
  'in place': /^e2e\/in-place\//,
  signing: /^e2e\/signing\/signed/,
  'Consul, Nomad and Vault': /^e2e\/hashicorp\//,
  schedule: /^e2e\/fleet\/schedules/,
  'own family': /^docs\/family-tutorial/,
  demo: /^e2e\/demo/,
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

test('at most 35 files are outside the gate', () => {
  expect(filesOf('all').length - filesOf('gate').length).toBeLessThanOrEqual(35);
});
