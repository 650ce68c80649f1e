/** What is said about stops and freezes before and after a run. */
import { expect, test } from 'vitest';

import { freezesNear, type Freeze } from '../../../core/migration/freezes.ts';
import { noWritesOf } from '../../../core/raft/no-writes.ts';
import type { GroupHealth } from '../../../core/raft/quorum.ts';
import { stopsToRollBack } from '../../../core/view/rollback-stops.ts';

test.each([
  ['soak', 'stopped', true],
  ['probe', 'binary', true],
  ['soak', 'live', false],
  ['copy', 'stopped', false],
  ['start', 'stopped', false],
  ['finalize', 'stopped', false],
] as const)('a rollback in phase %s of mode %s stops a serving node: %s', (phase, mode, stops) => {
  expect(stopsToRollBack({ phase, mode, direction: 'forward' })).toBe(stops);
});

test.each([
  [3, 'follower', null],
  [3, 'leader', 'election'],
  [2, 'follower', 'quorum'],
  [1, 'leader', 'quorum'],
  [2, 'learner', null],
])('among %i voters, the stop of a %s costs writes: %s', (voters, role, cost) => {
  const members = Array.from({ length: voters }, (_, at) => ({ raftId: `n${at}`, voter: true }));
  const group = { members: [{ member: 'n0', raft: { role, members } }] };
  expect(noWritesOf(group as unknown as GroupHealth, 'n0')).toBe(cost);
});

test('a plan names a standing freeze, and one that its run may meet, but none in years', () => {
  const dayMs = 86_400_000;
  const freezes = [null, 3, 30, 1000].map(
    (day) =>
      ({ id: `${day}`, fromMs: day && day * dayMs, untilMs: ((day ?? 0) + 1) * dayMs }) as Freeze,
  );
  const idsAt = (day: number) =>
    freezesNear({ freezes }, { nowMs: 0, startsMs: [day * dayMs] }).map(({ id }) => id);
  expect([idsAt(0), idsAt(29)]).toEqual([
    ['null', '3'],
    ['null', '30'],
  ]);
});
