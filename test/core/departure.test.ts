import { expect, test } from 'vitest';

import { deadVoterText, whyNotDeparted, whyNotRejoined } from '../../core/raft/departure.ts';
import { refusalsOf, undeclaredNames, type SeenMember } from '../../core/raft/quorum.ts';
import type { RaftView } from '../../core/raft/raft-view.ts';

/**
 * Builds a member with its view of the group.
 * @param peers a letter for each voter, the leader first; empty if the member does not answer
 */
function seen(member: string, peers: string, more: Partial<RaftView> = {}): SeenMember {
  const leader = peers[0] ?? null;
  const raft: RaftView = {
    role: member === leader ? 'leader' : 'follower',
    term: '1',
    leader,
    commitIndex: '1',
    appliedIndex: '1',
    lastIndex: '1',
    members: peers.split('').map((raftId) => ({ raftId, name: `server-${raftId}`, voter: true })),
    changePending: false,
    ...more,
  };
  return { member, raftId: member, raft: peers === '' ? null : raft, problem: null, halfWay: null };
}

test.each<[string, SeenMember[], boolean]>([
  ['the leader has dropped it', [seen('a', 'abd'), seen('b', '')], true],
  ['its replacement leads a majority', [seen('a', 'dab'), seen('b', 'dab')], true],
  ['only one follower says so', [seen('a', 'dab'), seen('b', '')], false],
  ['a follower still lists it', [seen('a', 'abd'), seen('b', 'abc')], false],
  ['the change is pending', [seen('a', 'ab', { changePending: true }), seen('b', 'ab')], false],
  ['nobody leads', ['a', 'b'].map((one) => seen(one, 'dab', { leader: null })), false],
])('a member has left or not if %s [ROLL-9]', (_case, others, hasLeft) => {
  expect(whyNotDeparted([...others, seen('c', 'abc')], 'c') === null).toBe(hasLeft);
});

test('a silent member has left only if it was deleted, and nobody lists it [ROLL-9]', () => {
  const deleted = ['a', 'b'].map((one): SeenMember => ({ ...seen(one, ''), isDeleted: true }));
  expect(whyNotDeparted([...deleted, seen('c', '')], 'a')).toBeNull();
  expect(whyNotDeparted([...deleted, seen('c', '')], 'c')).toMatch(/^neither/);
  expect(whyNotDeparted([...deleted, seen('c', 'cab')], 'a')).toBe('c still lists a');
});

test.each(['abcd', 'dabc'])('a group that has grown to %s names its new server', (peers) => {
  const members = ['a', 'b', 'c'].map((member) => seen(member, peers));
  const group = { members, maxLagEntries: 0, undeclared: undeclaredNames(members) };
  const refusals = refusalsOf(group, { member: 'b', staysUp: false, isUnderWay: false });
  expect(refusals[0]?.reason).toMatch(/server-d .* enroll/);
  expect(refusals[1]?.kind).toMatch(/no-quorum|no-leader/);
  expect(JSON.stringify(refusals)).not.toContain('healthy voters');
});

test.each<[string, SeenMember, boolean]>([
  ['it follows the leader', seen('c', 'abc'), true],
  ['it does not answer', seen('c', ''), false],
  ['it leads a group of its own', seen('c', 'c'), false],
  ['it has another id', seen('c', 'abc', { raftId: 'd' }), false],
])('a rebuilt member has rejoined or not if %s [ROLL-9]', (_case, own, hasRejoined) => {
  expect(whyNotRejoined([seen('a', 'abc'), own], 'c') === null).toBe(hasRejoined);
});

test('a silent voter that Vault keeps is named with its repair [OPS-12]', () => {
  const rated = (healthy: boolean): Partial<RaftView> => ({
    program: 'vault',
    members: [{ raftId: 'c', voter: true, healthy }],
  });
  const textOf = (more: Partial<RaftView>, peers = 'abc'): string | null =>
    deadVoterText([seen('a', peers, more), seen('c', '')], 'c');
  for (const more of [rated(false), { program: 'vault' } as const])
    expect(textOf(more)).toContain('"vault operator raft remove-peer c"');
  const others = [
    textOf(rated(true)),
    textOf({ program: 'vault' }, 'ab'),
    textOf({ program: 'consul' }),
  ];
  expect(others).toEqual([null, null, null]);
});
