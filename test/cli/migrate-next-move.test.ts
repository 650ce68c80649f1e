/** Which request `migrate` makes of its rollout. */
import { expect, test } from 'vitest';

import {
  attemptsOf,
  nextMove,
  wishAfter,
  type Sight,
  type Wish,
} from '../../cli/migrate/next-move.ts';
import type { Condition } from '../../remote/contract.ts';
import type { ClusterStanding } from '../../workflows/messages.ts';

type Record = Sight['records'][number];

const up: Condition = {
  kind: 'up',
  forMs: 60_000,
  role: null,
  hasLeader: true,
  voters: 3,
  problem: null,
};
const open: Record = {
  member: 'n1',
  migrationId: 'r-s1',
  state: 'open',
  isRescued: false,
  rescues: 0,
  condition: up,
};

const recorded = (more: Partial<Record>) => ({ records: [{ ...open, ...more }] });
const server = (kind: Condition['kind'], forMs = 60_000) =>
  recorded({ condition: { ...up, kind, forMs } });
const member = (waitsFor: Sight['migrations'][number]['waitsFor']) => ({
  migrations: [{ member: 'n1', waitsFor }],
});

function waiting(
  waitsFor: ClusterStanding['waitsFor'],
  more: Partial<ClusterStanding> = {},
): Sight {
  const standing = {
    waitsFor,
    isRollingBack: false,
    mayFinalize: true,
    undecided: [open],
    ...more,
  };
  return {
    run: 'running',
    standing,
    migrations: [],
    records: [open],
    unreachable: [],
    isProbed: true,
  };
}

const stopped = waiting('stopped');
const without = (run: Sight['run']): Sight => ({ ...stopped, run, standing: null });
const back = recorded({ state: 'rolled-back' });
const rescue = { state: 'rolled-back', isRescued: true, rescues: 1 };
const none: Wish = { decision: null, retry: null };
const again: Wish = { ...none, retry: attemptsOf(stopped) };
const rollback: Wish = { ...again, decision: 'rollback' };
const finalize: Wish = { ...none, decision: 'finalize' };

test.for<readonly [string, string, Sight, Wish]>([
  ['a new control plane', 'start', without(null), none],
  ['a lost state, with a member to roll back', 'start', without(null), rollback],
  ['a lost state, with nothing to roll back', 'end', { ...without(null), ...back }, rollback],
  ['a rollout that has ended', 'end', { ...without('completed'), ...back }, again],
  [
    'an end with a sealed server',
    'wait',
    {
      ...without('completed'),
      ...recorded({ state: 'rolled-back', condition: { ...up, kind: 'sealed' } }),
    },
    none,
  ],
  [
    'an end without a machine',
    'stuck',
    { ...without('completed'), ...back, unreachable: ['n1'] },
    none,
  ],
  ['a terminated rollout', 'stuck', without('terminated'), none],
  ['a request that has not taken effect', 'wait', waiting(null), again],
  ['a failure', 'stuck', { ...stopped, ...member('failed') }, none],
  ['the first run after a repair', 'resume', { ...stopped, ...member('failed') }, again],
  [
    'a resumed rollback that has just ended',
    'wait',
    { ...waiting('stopped', { retried: ['n1'] }), ...recorded({ state: 'rolled-back' }) },
    none,
  ],
  ['a member that is being brought back', 'wait', { ...stopped, ...member(null) }, again],
  [
    'the same on an unreachable machine',
    'stuck',
    { ...stopped, ...member(null), unreachable: ['n1'] },
    none,
  ],
  [
    'a rollback that waits for an unreachable machine',
    'stuck',
    { ...stopped, ...member('lease'), unreachable: ['n2'] },
    none,
  ],
  [
    'another server that its probes will roll back',
    'wait',
    { ...stopped, ...member('soak'), ...server('down') },
    none,
  ],
  [
    'the same without probes',
    'stuck',
    { ...stopped, ...member('soak'), ...server('down'), isProbed: false },
    none,
  ],
  [
    'a rollback that waits for a failed member',
    'resume',
    {
      ...stopped,
      migrations: [...member('lease').migrations, { member: 'n2', waitsFor: 'failed' }],
    },
    again,
  ],
  [
    'a rollback without a machine',
    'stuck',
    { ...waiting('health', { isRollingBack: true }), unreachable: ['n2'] },
    rollback,
  ],
  [
    'finalize, which one server would refuse',
    'stuck',
    { ...waiting('soak'), blocksFinalize: true },
    finalize,
  ],
  ['a rescue', 'resume', { ...stopped, ...recorded(rescue) }, none],
  ['a third rescue', 'stuck', { ...stopped, ...recorded({ ...rescue, rescues: 3 }) }, none],
  [
    'a failure after a rescue',
    'stuck',
    { ...stopped, ...recorded({ ...rescue, migrationId: 'r-s0' }) },
    none,
  ],
  ['a leader that stays', 'step-downs', waiting('step-downs'), none],
  ['an expired token', 'stuck', { ...waiting('health'), ...server('denied') }, none],
  [
    'a token that is denied for a moment',
    'wait',
    { ...waiting('health'), ...server('denied', 2_000) },
    none,
  ],
  ['a rollback, before any retry', 'rollback', stopped, rollback],
  ['a rollback that runs', 'wait', waiting('member', { isRollingBack: true }), rollback],
  ['finalize, with members left', 'wait', waiting('member'), finalize],
  [
    'finalize after a rollback',
    'stuck',
    { ...stopped, ...back },
    { ...again, decision: 'finalize' },
  ],
  ['finalize after a rescue', 'stuck', { ...stopped, ...recorded(rescue) }, finalize],
  ['the same without a run', 'stuck', { ...without(null), ...back }, finalize],
  ['the same after a skip', 'start', { ...without(null), ...back, skipped: ['n1'] }, finalize],
  ['finalize in the soak', 'finalize', waiting('soak'), finalize],
  [
    'finalize that the members have refused [CUT-19]',
    'stuck',
    waiting('finalize', { refusedMs: 9 }),
    { ...finalize, finalizedAfterMs: 0 },
  ],
  [
    'finalize after an earlier command’s was refused',
    'finalize',
    waiting('finalize', { refusedMs: 9 }),
    finalize,
  ],
  ['the end of the soak', 'soaked', waiting('finalize'), none],
  ['the same while a server is down', 'wait', { ...waiting('finalize'), ...server('down') }, none],
])('%s: %s', ([, expected, sight, wish]) => {
  const move = nextMove(sight, wish);
  expect(move.do === 'ask' ? move.question : move.do).toBe(expected);
});

test('a requested retry waits for its failure, and does not apply to a later failure', () => {
  const after = (sight: Sight, wish = again) => wishAfter(nextMove(sight, wish), sight, wish).retry;
  for (const sight of [without(null), waiting(null), waiting('member')])
    expect(after(sight)).toEqual(again.retry);
  const nextAttempt = { ...waiting('member'), ...recorded({ migrationId: 'r-s2' }) };
  for (const sight of [stopped, waiting('soak'), nextAttempt]) expect(after(sight)).toBeNull();
  expect(after(stopped, rollback)).toBeNull();
});
