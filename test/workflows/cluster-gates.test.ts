/** What a rollout does with a member whose gate fails. simulation/scripted/gates has whole runs. */
import { expect, test } from 'vitest';

import { behindGates } from '../../workflows/cluster/gates.ts';
import { takeRound } from '../../workflows/shared/gate-rules.ts';
import { reports } from './cluster-rows.ts';
import { cluster, edit, nowMs } from './situations.ts';

const counts = { passes: 0, fails: 1, unknowns: 0, failsInRow: 1 };
const failure = { gate: 'a', answer: 'fail', value: 7, reason: 'why', atMs: nowMs } as const;

test.each([
  ['live', { do: 'wait', waiting: { kind: 'gate' } }],
  ['stopped', { do: 'roll-back', back: { next: 'again' } }],
] as const)(
  'if a gate fails before the migration of a %s member has changed anything, the next action is %j [ROLL-10]',
  (mode, action) => {
    const state = cluster({ gates: { beforeMember: ['a'] } });
    const member = reports(state, 'n2', { phase: null });
    edit(member.checked).mode = mode;
    const next = () => behindGates(state, member, { do: 'begin', member: 'n2' }, nowMs);
    const first = next();
    if (first.do !== 'wait' || first.ask === undefined) throw new Error('no gate is asked');
    const records = [{ ...failure, ...counts, moment: first.ask.moment }];
    takeRound(state, first.ask, { records, askedMs: nowMs, atMs: nowMs });
    expect(next()).toMatchObject(action);
  },
);
