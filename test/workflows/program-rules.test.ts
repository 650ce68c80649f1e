/** A rollout's decisions for what Consul, Nomad and Vault report, and cannot do. */
import { expect, test } from 'vitest';

import type { ProgramName } from '../../core/raft/programs.ts';
import type { RaftView } from '../../core/raft/raft-view.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import type { ClusterState } from '../../workflows/cluster/state.ts';
import { soakingText } from '../../workflows/cluster/unsealing.ts';
import { asksToCutOver, change, reports, soaks, waits, type Row } from './cluster-rows.ts';
import { cluster, edit, names, nowMs, raft } from './situations.ts';

const peers = (...ids: string[]) => ids.map((raftId) => ({ raftId, voter: true }));
const sealed = { raft: null, problem: 'it is sealed' };

/** All members report as this program, and some with these differences. */
function runs(
  state: ClusterState,
  program: ProgramName,
  differences: Record<string, Partial<RaftView>> = {},
): void {
  const term = program === 'vault' ? '0' : '3';
  for (const name of names) {
    change(state, name, { raft: { ...raft(name), program, term, ...differences[name] } });
  }
}

/** n2 is stopped, and the others have removed it from the group. */
const removed = (program: ProgramName) => (state: ClusterState) => {
  const members = peers('n1', 'n3');
  runs(state, program, { n1: { members }, n3: { members } });
  change(state, 'n2', { raft: null, halfWay: 'swap' });
  reports(state, 'n2', asksToCutOver);
};

const leaderIsNext = (isImpossible: boolean) => (state: ClusterState) => {
  edit(state.checks).order = ['n1'];
  edit(state).transfer = { atMs: nowMs - 1, from: 'n1', problem: 'refused', isImpossible };
};

function allSoak(state: ClusterState): void {
  runs(state, 'vault');
  edit(state.checks).unsealed = '';
  for (const name of names) reports(state, name, soaks);
}

const rows: readonly Row[] = [
  ['Vault needs no term', {}, (one) => runs(one, 'vault'), { do: 'begin', member: 'n2' }],
  [
    'two active Vault servers are no leader',
    {},
    (one) => runs(one, 'vault', { n3: { role: 'leader', leader: 'n3' } }),
    waits('health', 'no member is the leader'),
  ],
  [
    'a standby that autopilot has lost is waited for, whatever it reports itself',
    {},
    (one) => {
      const members = peers(...names).map((peer) => ({ ...peer, healthy: peer.raftId !== 'n3' }));
      runs(one, 'vault', { n1: { members } });
    },
    waits('health', 'n3: the leader does not rate it as healthy'),
  ],
  [
    'Consul servers with different configurations are in a change',
    {},
    (one) => runs(one, 'consul', { n3: { members: peers(...names, 'n4') } }),
    waits('health', 'n3: its Raft configuration differs'),
  ],
  [
    'a stopped server that autopilot has removed is cut over',
    {},
    removed('nomad'),
    { do: 'permit' },
  ],
  [
    'a leader that cannot transfer is waited for',
    {},
    leaderIsNext(true),
    waits('health', 'leader'),
  ],
  [
    'or stopped, if the policy allows it',
    { stopLeader: true },
    leaderIsNext(true),
    { do: 'begin' },
  ],
  [
    'but not if a transfer has only failed',
    { stopLeader: true },
    leaderIsNext(false),
    waits('health'),
  ],
  [
    'nor if the others would have no quorum',
    { stopLeader: true },
    (one) => {
      leaderIsNext(true)(one);
      change(one, 'n3', { raft: null, problem: 'no answer' });
    },
    waits('health', 'n3: no answer'),
  ],
  [
    'a sealed last member keeps the cluster from being finalized',
    { finalize: 'per-cluster' },
    (one) => {
      allSoak(one);
      change(one, 'n1', sealed);
    },
    waits('health', 'n1: it is sealed'),
  ],
  [
    'until a check has found it in the group',
    { finalize: 'per-cluster' },
    (one) => {
      allSoak(one);
      edit(one.checks).unsealed = soakingText(one);
    },
    { do: 'end-soak' },
  ],
  [
    'a server that autopilot has added again must vote before the next one stops',
    {},
    (one) => {
      const members = [...peers('n1', 'n2'), { raftId: 'n3', voter: false }];
      runs(one, 'consul', { n1: { members }, n2: { members }, n3: { members, role: 'learner' } });
    },
    waits('health', 'autopilot has not made n3 a voter'),
  ],
];

test.each(rows)('%s [ROLL-3]', (_situation, policy, more, expected) => {
  expect(nextAction(cluster(policy, more), nowMs)).toEqual(expect.objectContaining(expected));
});
