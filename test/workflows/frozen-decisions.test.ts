/** What a freeze holds back in live mode, and after an interrupted stop [OPS-21]. */
import { expect, test } from 'vitest';

import type { Freeze } from '../../core/migration/freezes.ts';
import { nextAction as nextOfCluster } from '../../workflows/cluster/next-action.ts';
import { nextAction as nextOfReplica } from '../../workflows/replica/next-action.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { asksToCutOver, reports } from './cluster-rows.ts';
import { cluster, edit, migration, nowMs, view } from './situations.ts';

const freeze: Freeze = {
  id: 'f1',
  by: 'ann',
  reason: 'a sale',
  cluster: null,
  labels: null,
  createdMs: 0,
  fromMs: null,
  untilMs: nowMs + 1_000,
};
const waits = { do: 'wait', waiting: { kind: 'frozen' }, untilMs: nowMs + 1_000 };

test.for([
  ['live', freeze, waits],
  ['live', { ...freeze, fromMs: nowMs + 1 }, { do: 'permit' }],
  ['stopped', freeze, { do: 'permit' }],
] as const)(
  'a freeze that has begun delays the cutover of a %s member only if it is live (%#)',
  ([mode, known, action]) => {
    const state = cluster({ approval: 'none' }, (one) => {
      edit(reports(one, 'n2', asksToCutOver).checked).mode = mode;
      edit(one.freezes).known = [known];
    });
    expect(nextOfCluster(state, nowMs)).toMatchObject(action);
  },
);

test('a freeze ends by the store’s clock', () => {
  const state = cluster({}, (one) => Object.assign(one.freezes, { known: [freeze], skewMs: 400 }));
  expect(nextOfCluster(state, nowMs)).toMatchObject({ ...waits, untilMs: nowMs + 600 });
  expect(nextOfCluster(state, nowMs + 600)).toMatchObject({ do: 'begin' });
});

const lock = { group: 'kv', requestId: 'r', requestedMs: nowMs, isGranted: true, reason: null };
const seen = (isAbsent: boolean, agoMs = 0) => ({
  verdict: { refusals: [], isAbsent, warning: null, atMs: nowMs - agoMs },
});

test.for([
  ['a live cutover', 'live', 'swap', { ...seen(false), held: [] }, waits],
  ['a live cutover with its lock', 'live', 'swap', seen(false), { do: 'release-locks' }],
  ['a live copy', 'live', 'copy', seen(false), { do: 'step' }],
  ['a stopped node’s cutover', 'stopped', 'swap', seen(false), { do: 'step' }],
  ['a repeated stop of an unseen node', 'stopped', 'stop', {}, { do: 'check-stop' }],
  ['one that was up before', 'stopped', 'stop', seen(false, 5_000), { do: 'check-stop' }],
  ['one that is up', 'stopped', 'stop', { ...seen(false), held: [] }, waits],
  ['one that is down', 'stopped', 'stop', seen(true, 1), { do: 'step' }],
  ['one that was down long ago', 'stopped', 'stop', seen(true, 60_000), { do: 'check-stop' }],
] as const)(
  'a single migration before %s waits only if a freeze covers that step',
  ([, mode, phase, known, action]) => {
    const input = migration({ probeEverySeconds: null, approval: 'none' });
    const state = new ReplicaState({ input, inputDigest: '', notifies: true }, nowMs);
    const { held, ...node } = { held: [lock], ...known };
    Object.assign(state, {
      stage: 'running',
      view: view(phase, { mode }),
      node: { hasAdapter: false, ...node },
      locks: { groups: ['kv'], held, stale: [], requests: 1 },
      freezes: { known: [freeze], askedMs: nowMs, skewMs: 0 },
    });
    Object.assign(state.machine, { ownership: { is: 'owned' }, mode });
    expect(nextOfReplica(state, nowMs)).toMatchObject(action);
  },
);
