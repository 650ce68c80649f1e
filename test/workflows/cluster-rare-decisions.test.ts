/** A rollout's decisions in states that few runs reach, and those that a later rule has changed. */
import { expect, test } from 'vitest';

import { notDeclared, type Refusal } from '../../core/raft/quorum.ts';
import { untilHealthy } from '../../workflows/cluster/group-risk.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { requestLine } from '../../workflows/cluster/audit-lines.ts';
import { stageOf, type ClusterState } from '../../workflows/cluster/state.ts';
import { stepDownsOf } from '../../workflows/cluster/step-downs.ts';
import { refusalsOfSoaking } from '../../workflows/cluster/unsealing.ts';
import { asksToCutOver, change, reports, soaks, waiting } from './cluster-rows.ts';
import {
  allSoak,
  finalized,
  finding,
  inFleet,
  memberOf,
  operation,
  refusal,
  wait,
  type Setup,
} from './cluster-states.ts';
import { cluster, edit, nowMs, proof, raft } from './situations.ts';

const ofMember = (reason: string) => wait('member', reason, 'see the member’s own status');
const forApproval = wait('approval', 'the first cutover waits for approval', 'approve');

function skippedInFleet(state: ClusterState): void {
  Object.assign(state.earlyEnd, { isSkippedInFleet: true, notBeforeMs: nowMs + 1 });
}

/** n2 was requested so long ago, and another migration of it has answered. */
function meetsAnother(state: ClusterState, agoMs: number): void {
  const member = reports(state, 'n2', { migrationId: 'by-hand', phase: null });
  edit(member.contact).sinceMs = nowMs - agoMs;
}

/** n2 was found stopped, and an approval waits for its line in the audit log. */
function approvalInTransit(state: ClusterState): void {
  reports(state, 'n2', asksToCutOver);
  const request = { name: 'approve', given: operation } as const;
  edit(state.log).lines = [{ entry: requestLine(state, request), request }];
}

/** n3 is to be finalized, and n2 was permitted to stop so long ago, but has reported no step. */
function finalizeAfterPermit(state: ClusterState, agoMs: number): void {
  edit(reports(state, 'n3', soaks).ordered).final = { by: 'test', sentMs: null };
  edit(reports(state, 'n2', { phase: null }).ordered).granted = { digest: '', atMs: nowMs - agoMs };
}

/** The store is down, and the record of n2 shows a migration that has ended. */
function unverified(state: ClusterState): void {
  finding(state);
  edit(state).storing = { stage: 'reading', version: 0 };
  edit(state.log).problem = { reason: 'down', sinceMs: nowMs };
  const member = Object.assign(memberOf(state, 'n2'), { stage: 'moving', migrationId: 'r-s1' });
  edit(member.contact).awaitsOutcome = true;
}

function copiesAfterWindow(state: ClusterState, mode: 'live' | 'stopped'): void {
  edit(reports(state, 'n2').checked).mode = mode;
  Object.assign(state, { window: { isOpen: false, untilMs: nowMs + 1, changesAtMs: nowMs + 1 } });
}

const again = (reason: string) => {
  return { do: 'roll-back', member: 'n2', back: { next: 'again', reason, by: 'quorumshift' } };
};
const windows = { windows: [{ from: '02:00', to: '03:00' }], atWindowEnd: 'restart' };

test.each<[string, object, Setup, unknown]>([
  [
    'a skipped cluster waits for another migration to end [ROLL-7]',
    {},
    skippedInFleet,
    wait(
      'member',
      'it was skipped, but another migration of a member is open',
      'end that migration, or abandon this rollout',
    ),
  ],
  [
    'a skipped cluster that was touched continues [ROLL-7]',
    {},
    (state) => {
      skippedInFleet(state);
      edit(state.earlyEnd).isTouched = true;
    },
    { do: 'begin', member: 'n2' },
  ],
  [
    'deleted members are given up before anything else [ROLL-9]',
    {},
    (state) => (edit(state.departed).dropsDeletedFor = 'ada'),
    { do: 'give-up-deleted', by: 'ada' },
  ],
  [
    'a member that another migration has is waited for',
    {},
    (state) => meetsAnother(state, 999),
    wait(
      'member',
      'migration by-hand of n2 is already running, and has not started',
      'finalize it, or roll it back: quorumshift status kv/n2',
      nowMs + 1,
    ),
  ],
  ['and then asked again', {}, (one) => meetsAnother(one, 1_000), { do: 'attach', member: 'n2' }],
  [
    'a stopped member waits for an approval that is being stored',
    { approval: 'per-cluster' },
    approvalInTransit,
    forApproval,
  ],
  [
    'but not for a store that is down [AVAIL-5]',
    { approval: 'per-cluster' },
    (state) => {
      approvalInTransit(state);
      edit(state.log).problem = { reason: 'down', sinceMs: nowMs };
    },
    again('no approval of its cutover is known'),
  ],
  [
    'an amended cluster needs an approval of its own, and not its wave’s',
    { approval: 'per-wave' },
    (state) => {
      inFleet(state);
      edit(state.fleet).isAmended = true;
    },
    forApproval,
  ],
  [
    'a finalize waits for a member that may have been stopped [AVAIL-5]',
    {},
    (state) => finalizeAfterPermit(state, 599_999),
    ofMember('n2 is being migrated'),
  ],
  [
    'but not for a permission that was never used',
    {},
    (state) => finalizeAfterPermit(state, 600_000),
    { do: 'finalize' },
  ],
  [
    'after a revert, the member that has the lock is cut over first [CUT-20]',
    {},
    (state) => {
      const reverted = reports(state, 'n2', { waiting: { ...waiting('failed'), kind: 'lease' } });
      edit(reverted.record).wasReverted = true;
      edit(reports(state, 'n3', asksToCutOver).checked).mode = 'live';
    },
    { do: 'permit', member: 'n3', proof },
  ],
  [
    'the end of a window restarts a stopped member [AVAIL-5]',
    windows,
    (state) => copiesAfterWindow(state, 'stopped'),
    again('its maintenance window has ended'),
  ],
  [
    'but lets a live one copy',
    windows,
    (state) => copiesAfterWindow(state, 'live'),
    ofMember('n2 is being migrated'),
  ],
  [
    'an open record verifies the input while the store is down [OPS-17]',
    {},
    (state) => {
      unverified(state);
      reports(state, 'n3');
    },
    { do: 'attach', member: 'n2' },
  ],
  [
    'a cluster without a fleet repeats a refused finalize of its wave itself [CUT-19]',
    { finalize: 'per-wave' },
    (state) => {
      allSoak(state);
      edit(state.finalizing).refusal = { ...refusal, sinceMs: 0, atMs: 0 };
    },
    { do: 'end-soak' },
  ],
])('%s', (_situation, policy, setup, expected) => {
  expect(nextAction(cluster(policy, setup), nowMs)).toEqual(expected);
});

test.each<[string, Setup, unknown]>([
  [
    'a last report ends the search, although it came before the question',
    (state) => {
      finding(state);
      edit(reports(state, 'n2', finalized).contact).state = 'asked';
    },
    { do: 'go-on' },
  ],
  [
    'a check expires when a member reports',
    (state) => Object.assign(state.checks.group ?? {}, { progress: 'earlier' }),
    { do: 'check-group' },
  ],
  [
    'a new leader is asked to transfer at once',
    (state) => {
      edit(state.checks).order = ['n1'];
      edit(state).transfer = { atMs: nowMs - 1, from: 'n2', problem: null };
    },
    expect.objectContaining({ do: 'transfer', from: 'n1' }),
  ],
  [
    'a paused member does not appear to soak',
    (state) => {
      allSoak(state);
      reports(state, 'n2', { ...soaks, waiting: { ...soaks.waiting, kind: 'paused' } });
    },
    wait('paused', 'an operator paused the migration of n2', 'resume'),
  ],
  [
    'a failure ends the search',
    (state) => {
      finding(state);
      inFleet(state);
      edit(reports(state, 'n2', { waiting: waiting('failed') }).contact).state = 'asked';
    },
    { do: 'go-on' },
  ],
  [
    'a finalize waits for a stopped member',
    (state) => finalizeAfterPermit(state, 0),
    ofMember('n2 is being migrated'),
  ],
  ['no ended migration is started with an unverified input', unverified, { do: 'await-store' }],
])('%s', (_situation, setup, expected) => {
  expect(nextAction(cluster({}, setup), nowMs)).toEqual(expected);
});

test('a cluster keeps its slot while one member is finalized and one moves', () => {
  const state = cluster({}, (one) => finalizeAfterPermit(one, 0));
  expect(stageOf(state, nowMs)).toBe('moving');
});

test('a wait for a changed group advises a new inventory, and one for a wrong adapter does not', () => {
  const state = cluster();
  Object.assign(state.checks.group ?? {}, { undeclared: ['n4', 'n5'] });
  const decide = (one: Refusal) => untilHealthy(state, [one], nowMs);
  const amend = `if the group's members have changed, correct the inventory and run "quorumshift cluster start kv --id r --policy <file>" with it and the same policy`;
  const repair = 'wait for the next check; if this persists, repair the group';
  const pinned =
    'the group has a member n5 that is not in the inventory with which this rollout began';
  const untilMs = nowMs + 2_000;
  expect(decide(notDeclared('n5'))).toEqual(wait('health', pinned, amend, untilMs));
  expect(decide({ kind: 'not-as-declared', member: 'n2', reason: 'another node' })).toEqual(
    wait('health', 'n2: another node', repair, untilMs),
  );
});

test.each([
  [null, 2],
  ['no answer', 1],
])(
  'a Vault leader, which reports no term, counts as stepped down unless the request failed: %s',
  (problem, n) => {
    const state = cluster({}, (one) =>
      change(one, 'n1', { raft: { ...raft('n1'), program: 'vault' } }),
    );
    const round = { isRollback: false, requests: 2, stepDowns: 1, term: '2' };
    edit(state).transfer = { atMs: nowMs, from: 'n1', problem, round };
    expect(stepDownsOf(state, { from: 'n1', isRollback: false })).toBe(n);
  },
);

test('the soak of a small group waits only for its sealed soaking members', () => {
  const state = cluster({}, (one) => reports(one, 'n2', soaks));
  for (const name of ['n2', 'n3']) change(state, name, { raft: null, problem: 'it is sealed' });
  const group = {
    members: state.checks.group?.members.slice(1) ?? [],
    maxLagEntries: 0,
    voters: 2,
  };
  expect(refusalsOfSoaking(state, group)).toEqual([
    { kind: 'unreachable', member: 'n2', reason: 'it is sealed' },
  ]);
});
