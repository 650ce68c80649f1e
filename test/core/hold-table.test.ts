/** The manual's table of holds says what the code's table does. */
import { readFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import {
  heldActions,
  holdRules,
  holdsBack,
  whyHeld,
  type HeldAction,
  type HoldKind,
} from '../../core/migration/hold-table.ts';

const holds = Object.keys(holdRules) as HoldKind[];
const actions = Object.keys(heldActions) as HeldAction[];

test('the manual has every hold and action, with the effect that the code gives it [OPS-25]', async () => {
  const page = await readFile('docs/operate/holds.md', 'utf8');
  const [, table = ''] = /## What waits\n[^|]*((?:\|.*\n)+)/.exec(page) ?? [];
  const [head, , ...rows] = table
    .trim()
    .split('\n')
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    );
  expect(head).toEqual(['action', ...holds.map((hold) => holdRules[hold].title)]);
  const cell = (hold: HoldKind, action: HeldAction) => (holdsBack(hold, action) ? 'waits' : '');
  expect(rows).toEqual(
    actions.map((action) => [heldActions[action], ...holds.map((hold) => cell(hold, action))]),
  );
});

test('a store that does not answer holds back exactly what a freeze does [OPS-25]', () => {
  expect(holdRules.unknown.delays).toEqual(holdRules.freeze.delays);
});

test('the reason for a wait is that of the first hold that delays the action', () => {
  expect(whyHeld(['freeze', 'pause'], 'begin')).toBe('the cluster is frozen');
  expect(whyHeld(['freeze', 'pause'], 'bring-back')).toBe('the rollout is paused');
  expect(whyHeld(['freeze', 'pause'], 'rollback')).toBeNull();
});
