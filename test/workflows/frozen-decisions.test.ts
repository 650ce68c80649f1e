/** What a freeze holds back where the simulated machines do not get: in live mode [OPS-21]. */
import { expect, test } from 'vitest';

import type { Freeze } from '../../core/migration/freezes.ts';
import { nextAction as nextOfCluster } from '../../workflows/cluster/next-action.ts';
import { noteFreezes } from '../../workflows/cluster/parts/freezes.ts';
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
] as const)('a %s member asks to cut over (%#)', ([mode, known, action]) => {
  const state = cluster({ approval: 'none' }, (one) => {
    edit(reports(one, 'n2', asksToCutOver).checked).mode = mode;
    noteFreezes(one, [known]);
  });
  expect(nextOfCluster(state, nowMs)).toMatchObject(action);
});

test.for([
  ['live', 'swap', waits],
  ['live', 'copy', { do: 'step' }],
  ['stopped', 'swap', { do: 'step' }],
] as const)('a single %s migration reaches the step %s', ([mode, phase, action]) => {
  const input = migration({ probeEverySeconds: null, approval: 'none' });
  const state = new ReplicaState({ input, inputDigest: '', notifies: true }, nowMs);
  const verdict = { refusals: [], isAbsent: false, warning: null, atMs: nowMs };
  const lock = { group: 'kv', requestId: 'r', requestedMs: nowMs, isGranted: true, reason: null };
  Object.assign(state, {
    stage: 'running',
    view: view(phase, { mode }),
    node: { hasAdapter: false, verdict },
    locks: { groups: ['kv'], held: [lock], stale: [], requests: 1 },
    freezes: { known: [freeze], clusters: ['kv'], readMs: nowMs },
  });
  Object.assign(state.machine, { ownership: { is: 'owned' }, mode });
  expect(nextOfReplica(state, nowMs)).toMatchObject(action);
});
