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
  // stop-rules.test.ts covers the nodes that have an adapter.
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

/** Sets up a migration that has read the record, but does not own the replica yet. */
function found(record: BindingView | null, more: (state: ReplicaState) => void = () => {}) {
  return (one: ReplicaState) => {
    one.machine.ownership = { is: 'read', isContested: false, found: record };
    more(one);
  };
}

/** Sets up a migration whose record somebody else has changed since it took the replica. */
function contested(record: BindingView) {
  return found(record, (one) => {
    one.machine.ownership = { is: 'read', isContested: true, found: record };
    one.view = view('copy');
  });
}

/** Sets up a migration that owns the replica in this phase, and holds its lock. */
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

/** A title, the state, and the expected next action. */
type Row = readonly [string, Given, object];

const waits = (kind: string, more: object = {}) => ({
  do: 'wait',
  waiting: expect.objectContaining({ kind }),
  ...more,
});

const taking: readonly Row[] = [
  ['a new migration first reads the binding record', {}, { do: 'read-record' }],
  [
    'a migration waits for an agent that is down',
    { more: (one) => (one.machine.away = { what: 'agent', retryAtMs: null }) },
    { do: 'wait-for-agent', waiting: expect.objectContaining({ kind: 'host-unreachable' }) },
  ],
  [
    'a migration retries later if the storage host is down',
    { more: (one) => (one.machine.away = { what: 'storage host', retryAtMs: startMs + 5 }) },
    waits('host-unreachable', { untilMs: startMs + 5 }),
  ],
  ['a new migration runs the preflight', { more: found(null) }, { do: 'preflight' }],
  [
    'after the preflight, a migration looks up the Raft groups of its process',
    { more: found(null, (one) => (one.machine.isChecked = true)) },
    { do: 'find-groups' },
  ],
  [
    'a migration requests the lock of each group that it has not locked yet',
    {
      more: found(null, (one) => {
        checked(one);
        one.locks.groups = ['aa', 'kv'];
      }),
    },
    { do: 'request-lock', group: 'aa' },
  ],
  [
    'a migration waits for a lock that another voter holds',
    {
      more: found(null, (one) => {
        checked(one);
        one.locks.held = [{ ...lock, isGranted: false, reason: 'kv/n2 is being migrated' }];
      }),
    },
    waits('lease', { untilMs: startMs + 15 * 60_000 }),
  ],
  ['a migration with its locks takes the replica', { more: found(null, checked) }, { do: 'own' }],
  [
    'a rollout’s member waits for permission before its node is stopped',
    { coordinator: rollout, more: found(null, checked) },
    waits('approval'),
  ],
  [
    'a rollout’s live member takes its replica without waiting for permission',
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
    'a member ends as abandoned if its rollout releases it before it has begun',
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
    'a migration that is rolled back before it has begun ends at once',
    { more: found(null, (one) => (edit(one.decided).rollback = asked)) },
    { do: 'end', outcome: 'rolled-back' },
  ],
  [
    'a migration that finds its own record in transition takes the lock again',
    { more: found(view('copy')) },
    { do: 'find-groups' },
  ],
  ['a migration resumed in its soak needs no lock', { more: found(view('soak')) }, { do: 'own' }],
  [
    'a migration whose record has ended takes the replica to learn the outcome',
    { more: found(view('ended', { migrationId: null, lastEnded: 'm1' })) },
    { do: 'own' },
  ],
  [
    'a migration ends as superseded if the record has a higher fencing token',
    { more: contested(view('copy', { lease: 2 })) },
    { do: 'end', outcome: 'superseded' },
  ],
  [
    'a migration takes the replica again after an operator’s recovery has ended',
    { more: contested(view('soak', { lease: 2, recovery })) },
    { do: 'own' },
  ],
  [
    'a migration waits for a running recovery, and names its operator',
    { more: contested(view('copy', { lease: 2, recovery: { ...recovery, isRunning: true } })) },
    {
      do: 'wait-for-recovery',
      waiting: expect.objectContaining({ reason: expect.stringContaining('ann@m1 is recovering') }),
      untilMs: startMs + 10_000,
    },
  ],
  [
    'a migration that another owner has ended takes the replica to learn the outcome',
    { more: contested(view('ended', { lease: 2, migrationId: null, lastEnded: 'm1' })) },
    { do: 'own' },
  ],
  [
    'a migration takes the replica again if the fencing token is unchanged',
    { more: contested(view('copy')) },
    { do: 'own' },
  ],
];

const moving: readonly Row[] = [
  ['a migration runs its current step', { more: owned('copy') }, { do: 'step', phase: 'copy' }],
  [
    'a paused migration waits instead of running its next step',
    { more: owned('copy', (one) => stand(one, 'paused')) },
    waits('paused', { waiting: { kind: 'paused', reason: expect.any(String), remedy: 'resume' } }),
  ],
  [
    'a migration records a rollback even while it is paused',
    {
      more: owned('copy', (one) => {
        stand(one, 'paused');
        edit(one.decided).rollback = asked;
      }),
    },
    { do: 'change-direction', to: 'rollback' },
  ],
  [
    'a soaking migration takes the group’s lock before it rolls back',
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
    'with approval "manual", a cutover waits for approval',
    { policy: { approval: 'manual' }, more: owned('swap') },
    waits('approval'),
  ],
  [
    'an approval of another proof does not permit the cutover',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = { digest: 'other', generation: 3, by: 'test', untilMs: never };
      }),
    },
    waits('approval'),
  ],
  [
    'an approval whose window has ended does not permit the cutover',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = { ...proof, by: 'test', untilMs: startMs };
      }),
    },
    waits('approval'),
  ],
  [
    'an approval with an expired health check does not permit the cutover [I14]',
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
    'a migration cuts over once its proof is approved',
    {
      policy: { approval: 'manual' },
      more: owned('swap', (one) => {
        edit(one.decided).approval = { ...proof, by: 'test', untilMs: never };
      }),
    },
    { do: 'step', phase: 'swap' },
  ],
  [
    'a member asks again if its permission to stop the node has expired',
    {
      coordinator: rollout,
      more: owned('stop', (one) => (one.rollout.mayStopUntilMs = startMs)),
    },
    waits('approval'),
  ],
  [
    'a migration with a failed step waits for an operator',
    {
      more: owned(
        'copy',
        (one) => (edit(one.trouble).problem = { kind: 'failed', reason: '', remedy: '' }),
      ),
    },
    waits('failed'),
  ],
  [
    'an abandoned migration ends at once, even after a failed step',
    {
      more: owned('copy', (one) => {
        edit(one.trouble).problem = { kind: 'failed', reason: '', remedy: '' };
        edit(one.decided).abandon = stand(one, 'abandoned');
      }),
    },
    { do: 'end', outcome: 'abandoned' },
  ],
  [
    'a migration whose rollback has finished ends as rolled back',
    { more: owned('ended', (one) => (one.view = view('ended', { rollingBack: true }))) },
    { do: 'end', outcome: 'rolled-back' },
  ],
];

const soaking: readonly Row[] = [
  [
    'a migration releases its lock when the soak begins',
    { more: owned('soak', (one) => (one.locks.held = [lock])) },
    { do: 'release-locks' },
  ],
  [
    'a soaking migration releases a lock that an earlier run has left',
    { more: owned('soak', (one) => (one.locks.stale = [lock])) },
    { do: 'release-locks' },
  ],
  [
    'a migration soaks for as long as its policy says',
    { policy: { soakSeconds: 60 }, more: owned('soak') },
    waits('soak', { untilMs: startMs + 60_000 }),
  ],
  [
    'a soaking migration wakes up for its next probe',
    { policy: { soakSeconds: 60, probeEverySeconds: 10 }, more: owned('soak') },
    waits('soak', { untilMs: startMs + 10_000 }),
  ],
  [
    'a soaking node is probed again one interval after the last probe',
    {
      policy: { soakSeconds: 60, probeEverySeconds: 10 },
      more: owned('soak', (one) => (one.soak.probedMs = startMs - 10_000)),
    },
    { do: 'probe' },
  ],
  [
    'a live migration is validated again during its soak',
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
    'with manual finalize, a migration waits for an operator after its soak',
    { policy: { soakSeconds: 0, finalize: 'manual' }, more: owned('soak') },
    { do: 'wait', waiting: expect.objectContaining({ kind: 'finalize' }) },
  ],
  [
    'with automatic finalize, a migration finalizes after its soak',
    { policy: { soakSeconds: 0, finalize: 'auto' }, more: owned('soak') },
    { do: 'step', phase: 'finalize' },
  ],
  [
    'a migration does not finalize automatically while its probe fails',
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
    'an operator’s finalize ends the soak early',
    {
      policy: { soakSeconds: 60 },
      more: owned('soak', (one) => (edit(one.decided).complete = asked)),
    },
    { do: 'step', phase: 'finalize' },
  ],
  [
    'a workflow that is cancelled in its soak waits, and does not roll back',
    { more: owned('soak', (one) => (edit(one.decided).cancelled = true)) },
    waits('cancelled'),
  ],
];

describe('a migration', () => {
  describe.each([
    ['before it owns its replica', taking],
    ['in progress', moving],
    ['in its soak', soaking],
  ])('%s', (_name, rows) => {
    test.each(rows)('%s', (_situation, given, expected) => {
      expect(nextAction(state(given), startMs)).toEqual(expect.objectContaining(expected));
    });
  });

  test('a migration’s state survives serialization to JSON unchanged', () => {
    const given = state({ coordinator: rollout, more: owned('swap') });
    edit(given.decided).approval = { ...proof, by: 'test', untilMs: never };
    given.rollout.mayStopUntilMs = never;
    expect(JSON.parse(JSON.stringify(given))).toEqual(given);
  });
});
