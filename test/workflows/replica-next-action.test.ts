import { describe, expect, test } from 'vitest';

import type { BindingView } from '../../activities/contract.ts';
import type { Phase } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { nextAction } from '../../workflows/replica/next-action.ts';
import { ReplicaState, never, type GroupLock } from '../../workflows/replica/state.ts';
import { edit, migration, proof, view } from './situations.ts';
import { stand } from './standing.ts';

const startMs = 1_000_000;
const rollout = 'cluster/kv';

interface Given {
  readonly policy?: Partial<MigrationInput['policy']>;
  readonly coordinator?: string;
  readonly more?: (state: ReplicaState) => void;
}

function state({ policy = {}, coordinator, more }: Given): ReplicaState {
  const input = migration({ probeEverySeconds: null, ...policy });
  const request = { input, inputDigest: '', ...(coordinator !== undefined && { coordinator }) };
  const begun = new ReplicaState(request, startMs);
  // stop-rules.test.ts has the nodes that can be asked.
  edit(begun).node = {
    hasAdapter: false,
    verdict: { refusals: [], isAbsent: false, warning: null, atMs: startMs },
  };
  more?.(begun);
  return begun;
}

const lock: GroupLock = {
  group: 'kv',
  requestId: 'r/1',
  requestedMs: startMs,
  isGranted: true,
  reason: null,
};

/** Before the replica is taken: its record as read, and what the preflight found. */
function found(record: BindingView | null, more: (state: ReplicaState) => void = () => {}) {
  return (one: ReplicaState) => {
    one.machine.ownership = { is: 'read', isContested: false, found: record };
    more(one);
  };
}

/** Taken, and changed by somebody else since: the record as it is now. */
function contested(record: BindingView) {
  return found(record, (one) => {
    one.machine.ownership = { is: 'read', isContested: true, found: record };
    one.view = view('copy');
  });
}

/** Taken, at this phase, with its lock. */
function owned(phase: Phase, more: (state: ReplicaState) => void = () => {}) {
  return (one: ReplicaState) => {
    one.machine.ownership = { is: 'owned' };
    one.stage = 'running';
    one.view = view(phase);
    one.soak.startedMs = startMs;
    edit(one).locks = {
      groups: ['kv'],
      held: phase === 'soak' ? [] : [lock],
      stale: [],
      requests: 1,
    };
    more(one);
  };
}

const recovery = { by: 'ann@m1', isRunning: false };
const asked = { by: 'test', reason: 'a test' };
const checked = (one: ReplicaState) => {
  one.machine.isChecked = true;
  edit(one).locks = { groups: ['kv'], held: [lock], stale: [], requests: 1 };
};

/** A situation, what is known in it, and what comes next; `waits` is the kind of its wait. */
type Row = readonly [string, Given, object];

const waits = (kind: string, more: object = {}) => ({
  do: 'wait',
  waiting: expect.objectContaining({ kind }),
  ...more,
});

const taking: readonly Row[] = [
  ['nothing is known: the record is read', {}, { do: 'read-record' }],
  [
    'an agent that is away is waited for in its queue',
    { more: (one) => (one.machine.away = { what: 'agent', retryAtMs: null }) },
    { do: 'wait-for-agent', waiting: expect.objectContaining({ kind: 'host-unreachable' }) },
  ],
  [
    'a storage host that is away is tried again later',
    { more: (one) => (one.machine.away = { what: 'storage host', retryAtMs: startMs + 5 }) },
    waits('host-unreachable', { untilMs: startMs + 5 }),
  ],
  ['a replica that nobody owns is checked first', { more: found(null) }, { do: 'preflight' }],
  [
    'checked, its process’s groups are asked for',
    { more: found(null, (one) => (one.machine.isChecked = true)) },
    { do: 'find-groups' },
  ],
  [
    'a group that is not locked yet is asked for its lock',
    {
      more: found(null, (one) => {
        checked(one);
        one.locks.groups = ['aa', 'kv'];
      }),
    },
    { do: 'request-lock', group: 'aa' },
  ],
  [
    'a lock that another voter holds is waited for, by name',
    {
      more: found(null, (one) => {
        checked(one);
        one.locks.held = [{ ...lock, isGranted: false, reason: 'kv/n2 is being migrated' }];
      }),
    },
    waits('lease', { untilMs: startMs + 15 * 60_000 }),
  ],
  ['with its locks it is taken', { more: found(null, checked) }, { do: 'own' }],
  [
    'a member of a rollout asks before it is stopped',
    { coordinator: rollout, more: found(null, checked) },
    waits('approval'),
  ],
  [
    'a live one stays up, and asks nobody',
    {
      coordinator: rollout,
      more: found(null, (one) => {
        checked(one);
        one.machine.mode = 'live';
      }),
    },
    { do: 'own' },
  ],
  [
    'one whose rollout has released it does not begin',
    {
      coordinator: rollout,
      more: found(null, (one) => {
        checked(one);
        one.rollout.coordinator = null;
      }),
    },
    { do: 'end', outcome: 'abandoned', reason: expect.stringContaining('rollout was abandoned') },
  ],
  [
    'what is rolled back before it has begun has nothing to undo',
    { more: found(null, (one) => (edit(one.decided).rollback = asked)) },
    { do: 'end', outcome: 'rolled-back' },
  ],
  [
    'its own record, in transition, needs the lock again',
    { more: found(view('copy')) },
    { do: 'find-groups' },
  ],
  ['its own record, soaking, needs none', { more: found(view('soak')) }, { do: 'own' }],
  [
    'a migration that has ended is asked what it came to',
    { more: found(view('ended', { migrationId: null, lastEnded: 'm1' })) },
    { do: 'own' },
  ],
  [
    'a larger fencing token is another owner’s',
    { more: contested(view('copy', { lease: 2 })) },
    { do: 'end', outcome: 'superseded' },
  ],
  [
    'but one of an operator’s recovery is not: the replica is taken again',
    { more: contested(view('soak', { lease: 2, recovery })) },
    { do: 'own' },
  ],
  [
    'once that has ended: until then it is waited for, by name',
    { more: contested(view('copy', { lease: 2, recovery: { ...recovery, isRunning: true } })) },
    {
      do: 'wait-for-recovery',
      waiting: expect.objectContaining({ reason: expect.stringContaining('ann@m1 is recovering') }),
      untilMs: startMs + 10_000,
    },
  ],
  [
    'a migration that another owner has ended is asked what it came to',
    { more: contested(view('ended', { lease: 2, migrationId: null, lastEnded: 'm1' })) },
    { do: 'own' },
  ],
  [
    'with the same one the replica is taken again',
    { more: contested(view('copy')) },
    { do: 'own' },
  ],
];

const moving: readonly Row[] = [
  ['each phase is a step', { more: owned('copy') }, { do: 'step', phase: 'copy' }],
  [
    'a pause holds it',
    { more: owned('copy', (one) => stand(one, 'paused')) },
    waits('paused', { waiting: { kind: 'paused', reason: expect.any(String), remedy: 'resume' } }),
  ],
  [
    'a rollback is decided, also in a pause',
    {
      more: owned('copy', (one) => {
        stand(one, 'paused');
        edit(one.decided).rollback = asked;
      }),
    },
    { do: 'change-direction', to: 'rollback' },
  ],
  [
    'a rollback of one that soaks takes the lock first',
    {
      more: owned('soak', (one) => {
        edit(one.decided).rollback = asked;
        one.locks.groups = null;
      }),
    },
    { do: 'find-groups' },
  ],
  [
    'a rollback that copies back can be cancelled before its cutover',
    {
      more: owned('copy', (one) => {
        one.view = view('copy', { direction: 'back', rollingBack: true });
        edit(one.decided).forward = asked;
      }),
    },
    { do: 'change-direction', to: 'forward' },
  ],
  [
    'a cutover waits for approval',
    { policy: { approval: 'manual' }, more: owned('swap') },
    waits('approval'),
  ],
  [
    'an approval of another proof does not count',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = { digest: 'other', generation: 3, by: 'test', untilMs: never };
      }),
    },
    waits('approval'),
  ],
  [
    'nor does one whose window has ended',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = { ...proof, by: 'test', untilMs: startMs };
      }),
    },
    waits('approval'),
  ],
  [
    'nor one whose check of the group is old [I14]',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = {
          ...proof,
          by: 'test',
          untilMs: never,
          checkedUntilMs: startMs,
        };
      }),
    },
    waits('approval'),
  ],
  [
    'approved, it cuts over',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = { ...proof, by: 'test', untilMs: never };
      }),
    },
    { do: 'step', phase: 'swap' },
  ],
  [
    'a permission to stop that has expired is asked for again',
    {
      coordinator: rollout,
      more: owned('stop', (one) => (one.rollout.mayStopUntilMs = startMs)),
    },
    waits('approval'),
  ],
  [
    'what needs an operator waits for one',
    {
      more: owned(
        'copy',
        (one) => (edit(one.trouble).problem = { kind: 'failed', reason: '', remedy: '' }),
      ),
    },
    waits('failed'),
  ],
  [
    'abandoned, it ends whatever it waits for',
    {
      more: owned('copy', (one) => {
        edit(one.trouble).problem = { kind: 'failed', reason: '', remedy: '' };
        edit(one.decided).abandon = stand(one, 'abandoned');
      }),
    },
    { do: 'end', outcome: 'abandoned' },
  ],
  [
    'the end of a rollback',
    { more: owned('ended', (one) => (one.view = view('ended', { rollingBack: true }))) },
    { do: 'end', outcome: 'rolled-back' },
  ],
];

const soaking: readonly Row[] = [
  [
    'its lock is released',
    { more: owned('soak', (one) => (one.locks.held = [lock])) },
    { do: 'release-locks' },
  ],
  [
    'so is one that an earlier run has left',
    { more: owned('soak', (one) => (one.locks.stale = [lock])) },
    { do: 'release-locks' },
  ],
  [
    'it soaks as long as the policy says',
    { policy: { soakSeconds: 60 }, more: owned('soak') },
    waits('soak', { untilMs: startMs + 60_000 }),
  ],
  [
    'it is probed meanwhile',
    { policy: { soakSeconds: 60, probeEverySeconds: 10 }, more: owned('soak') },
    waits('soak', { untilMs: startMs + 10_000 }),
  ],
  [
    'the next probe follows the last one',
    {
      policy: { soakSeconds: 60, probeEverySeconds: 10 },
      more: owned('soak', (one) => (one.soak.probedMs = startMs - 10_000)),
    },
    { do: 'probe' },
  ],
  [
    'a live one is compared again',
    {
      policy: { soakSeconds: 60, validateEverySeconds: 10 },
      more: owned('soak', (one) => {
        one.view = view('soak', { mode: 'live' });
        one.soak.validatedMs = startMs - 10_000;
      }),
    },
    { do: 'step', phase: 'soak-validate' },
  ],
  [
    'after it the source is kept until an operator finalizes',
    { policy: { soakSeconds: 0, finalize: 'manual' }, more: owned('soak') },
    { do: 'wait', waiting: expect.objectContaining({ kind: 'finalize' }) },
  ],
  [
    'or it is finalized by itself',
    { policy: { soakSeconds: 0, finalize: 'auto' }, more: owned('soak') },
    { do: 'step', phase: 'finalize' },
  ],
  [
    'but not while its probe fails',
    {
      policy: { soakSeconds: 0, finalize: 'auto' },
      more: owned('soak', (one) => Object.assign(one.soak, { failures: 1, problem: 'no answer' })),
    },
    {
      do: 'wait',
      waiting: expect.objectContaining({ reason: expect.stringMatching(/; but: no answer$/) }),
    },
  ],
  [
    'an operator ends it early',
    {
      policy: { soakSeconds: 60 },
      more: owned('soak', (one) => (edit(one.decided).complete = asked)),
    },
    { do: 'step', phase: 'finalize' },
  ],
  [
    'a cancelled workflow undoes nothing by itself',
    { more: owned('soak', (one) => (edit(one.decided).cancelled = true)) },
    waits('cancelled'),
  ],
];

describe('a migration', () => {
  describe.each([
    ['that takes its replica', taking],
    ['that moves it', moving],
    ['that soaks', soaking],
  ])('%s', (_name, rows) => {
    test.each(rows)('%s', (_situation, given, expected) => {
      expect(nextAction(state(given), startMs)).toEqual(expect.objectContaining(expected));
    });
  });

  test('keeps its state through JSON, from one run to the next', () => {
    const given = state({ coordinator: rollout, more: owned('swap') });
    edit(given.decided).approval = { ...proof, by: 'test', untilMs: never };
    given.rollout.mayStopUntilMs = never;
    expect(JSON.parse(JSON.stringify(given))).toEqual(given);
  });
});
