/** A rollout keeps no member down, and does not wait for health that only it can restore. */
import { expect, test } from 'vitest';

import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { grantPermission } from '../../workflows/cluster/member/ordered.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { heldDown } from '../../workflows/cluster/plan-cluster.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { rolloutOf, type ClusterState } from '../../workflows/cluster/state.ts';
import {
  asked,
  asksToCutOver,
  change,
  reports,
  soaks,
  waiting,
  waits,
  type Row,
} from './cluster-rows.ts';
import { cluster, edit, names, nowMs } from './situations.ts';

const silent = { raft: null, problem: 'no answer' };
const dead = { ...silent, absence: 'no-process' };
const windows = [{ from: '02:00', to: '04:00' }];
const again = { do: 'roll-back', member: 'n2', back: expect.objectContaining({ next: 'again' }) };

/** n2 and then n3 were migrated, and are to roll back. */
const rollingBack = (answers: Record<string, object>) => (state: ClusterState) => {
  for (const name of ['n2', 'n3']) reports(state, name, soaks);
  for (const name of names) change(state, name, answers[name] ?? {});
  rollBack(state, null, asked);
};

const afterWindow =
  (report: Parameters<typeof reports>[2], mode: 'live' | 'stopped' = 'stopped') =>
  (state: ClusterState) => {
    edit(reports(state, 'n2', report).checked).mode = mode;
    edit(state).window = { isOpen: false, changesAtMs: null, untilMs: nowMs + 1 };
  };

const rows: readonly Row[] = [
  [
    'a rollback declines the approval before the first stop',
    { approval: 'per-cluster' },
    (state) => {
      clusterRequests.rollback.check?.(state, { ...asked, member: null });
      rollBack(state, null, asked);
    },
    { do: 'end', outcome: 'rolled-back' },
  ],
  [
    'a member without a process rolls back without a quorum [AVAIL-2]',
    {},
    rollingBack({ n1: dead, n2: dead, n3: dead }),
    { do: 'roll-back', member: 'n3' },
  ],
  [
    'and so does the next, while the first waits for a leader [AVAIL-2]',
    {},
    (one) => {
      rollingBack({ n1: dead, n2: dead, n3: silent })(one);
      const first = reports(one, 'n3', { phase: 'probe-back', rollingBack: true });
      edit(first).back = { ...asked, next: 'out', sentMs: nowMs };
    },
    { do: 'roll-back', member: 'n2' },
  ],
  [
    'silence is not enough for that [AVAIL-2]',
    {},
    rollingBack({ n2: silent, n3: silent }),
    waits('health'),
  ],
  [
    'the member that makes the group unhealthy goes first [AVAIL-2]',
    {},
    rollingBack({ n2: silent }),
    { do: 'roll-back', member: 'n2' },
  ],
  [
    'a stopped member is cut over although another has died [AVAIL-2]',
    {},
    (one) => {
      reports(one, 'n2', asksToCutOver);
      change(one, 'n3', dead);
    },
    { do: 'permit', member: 'n2' },
  ],
  [
    'it returns to its source if the rollout stops at another member [AVAIL-5]',
    {},
    (one) => {
      reports(one, 'n2', asksToCutOver);
      reports(one, 'n3', { ...soaks, waiting: waiting('failed') });
    },
    again,
  ],
  [
    'the approval comes before the stop [AVAIL-5]',
    { approval: 'per-cluster' },
    () => {},
    waits('approval'),
  ],
  [
    'the end of a window restarts a member that copies [AVAIL-5]',
    { windows },
    afterWindow({}),
    again,
  ],
  ['and one that awaits its cutover', { windows }, afterWindow(asksToCutOver), again],
  [
    'but not one that is past it',
    { windows },
    afterWindow({ phase: 'start', proof: soaks.proof }),
    waits('member'),
  ],
  ['nor a live one', { windows }, afterWindow(asksToCutOver, 'live'), waits('window')],
  [
    'nor under "hold"',
    { windows, atWindowEnd: 'hold' },
    afterWindow(asksToCutOver),
    waits('window'),
  ],
  [
    'a member that rolls back by itself is not said to obey the operator',
    {},
    (one) => {
      reports(one, 'n2', { rollingBack: true, reason: 'the probe failed' });
      rollBack(one, null, asked);
    },
    { back: { by: 'quorumshift', reason: 'the probe failed', next: 'out' } },
  ],
];

test.each(rows)('%s', (_situation, policy, more, expected) => {
  expect(nextAction(cluster(policy, more), nowMs)).toEqual(expect.objectContaining(expected));
});

test('plan warns only of an explicit "hold" [AVAIL-5]', () => {
  const plans = [{ member: 'n1', size: { mode: 'stopped', entries: '1', bytes: 1 } }] as const;
  const warnings = (policy: object) => heldDown(rolloutOf(cluster(policy)), plans);
  expect(warnings({ windows, atWindowEnd: 'hold' })).toHaveLength(1);
  expect([...warnings({ windows }), ...warnings({})]).toEqual([]);
});

test('a policy without windows is stored as earlier releases stored it', () => {
  expect(rolloutPolicySchema.parse({ compact: true }).atWindowEnd).toBe('hold');
});

test.each([
  ['stopped', 'wait'],
  ['live', 'finalize'],
] as const)('with a member to finalize and a %s one that may begin: %s [AVAIL-5]', (mode, next) => {
  const state = cluster({}, (one) => {
    edit(reports(one, 'n2', soaks).ordered).final = { by: 'test', sentMs: null };
    const other = reports(one, 'n3', { phase: null });
    Object.assign(other.checked, { mode });
    grantPermission(other, '', nowMs);
  });
  expect(nextAction(state, nowMs).do).toBe(next);
});
