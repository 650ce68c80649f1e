import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import { waitRules, type WaitRule } from '../../../core/view/waits.ts';
import type { RolloutWaiting } from '../../../workflows/messages.ts';

/** A kind of wait without a rule does not compile. */
const rules: Readonly<Record<RolloutWaiting['kind'], WaitRule>> = waitRules;

const words = {
  'at-once': 'At once',
  'if-it-lasts': 'After 5 minutes',
  'without-fleet': 'If its fleet has ended or skipped it',
  never: 'No',
  ends: 'Ends',
  'skips-untouched': 'Ends if untouched',
  nothing: 'Stays',
};

test('the manual classifies every kind of wait as the workflows do [OPS-14]', () => {
  const [section = ''] =
    /## Waits.*?\n#/s.exec(readFileSync('docs/reference/rollouts.md', 'utf8')) ?? [];
  const rows = [...section.matchAll(/^\| `([a-z-]+)` +\|.*\| (.*?) +\| (.*?) +\|$/gm)];
  expect(rows.map((row) => row.slice(1))).toEqual(
    Object.entries(rules).map(([kind, { person, deadline }]) => [
      kind,
      words[person],
      words[deadline],
    ]),
  );
});
