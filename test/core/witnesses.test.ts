/** Groups with witnesses, and members whose ids are spelled in several ways. */
import { describe, expect, test } from 'vitest';

import { orderOf, refusalsOf, successorOf, type GroupHealth } from '../../core/raft/quorum.ts';
import type { RaftView } from '../../core/raft/raft-view.ts';
import { raftViewSchema } from '../../schemas/raft-view.ts';

const names = ['a', 'b', 'c'];

/** Ids of the three members with these endings, such as `:0:1`. */
const ids = (...endings: string[]) => endings.map((end, i) => `10.0.0.${i + 1}:8100${end}`);

interface Given {
  /** As the group's configuration spells them. The first leads. */
  readonly peers: readonly string[];
  readonly declared?: readonly string[];
  readonly views?: Readonly<Record<string, Partial<RaftView>>>;
}

function group({ peers, declared = peers, views = {} }: Given): GroupHealth {
  const members = names.map((member, i) => ({
    member,
    raftId: declared[i] ?? '',
    problem: null,
    halfWay: null,
    raft: raftViewSchema.parse({
      role: i === 0 ? 'leader' : 'follower',
      term: '3',
      leader: peers[0],
      commitIndex: '100',
      appliedIndex: '100',
      lastIndex: '100',
      members: peers.map((raftId) => ({ raftId, voter: true })),
      changePending: false,
      ...views[member],
    }),
  }));
  return { members, maxLagEntries: 10 };
}

function refusals(health: GroupHealth, member: string, staysUp = false): string[] {
  const found = refusalsOf(health, { member, staysUp, isUnderWay: false });
  return found.map(({ kind, reason }) => `${kind}: ${reason}`);
}

const successor = (health: GroupHealth) =>
  successorOf(health, { member: 'a', moved: ['c'] })?.member;

describe('a witness [ROLL-3]', () => {
  const marked = names.map((raftId) => ({ raftId, voter: true, witness: raftId === 'c' }));
  const plain = ids(':0', ':0', ':0');

  test.each<[string, Given]>([
    ['its own status', { peers: names, views: { c: { witness: true } } }],
    ["the leader's configuration", { peers: names, views: { a: { members: marked } } }],
    ['its peer id in the group', { peers: ids(':0:0', ':0:0', ':0:1'), declared: plain }],
    ['its peer id in the inventory', { peers: plain, declared: ids(':0', ':0', ':0:1') }],
    ['the id in its status', { peers: plain, views: { c: { raftId: '10.0.0.3:8100:0:1' } } }],
  ])('that is known by %s votes, and is not asked to lead', (_, given) => {
    expect(names.flatMap((member) => refusals(group(given), member))).toEqual([]);
    expect(successor(group(given))).toBe('b');
  });

  test('is not assumed just because a peer id has the index 1', () => {
    expect(successor(group({ peers: ids(':0', ':0', ':1') }))).toBe('c');
  });

  test('does not stand in for the only data member, which may only be moved live', () => {
    const health = group({ peers: ids(':0:0', ':0:1', ':0:1') });
    expect(refusals(health, 'a')).toEqual([
      'no-quorum: without a no data member is caught up, and a witness (b, c) keeps no data',
    ]);
    expect(refusals(health, 'a', true)).toEqual([]);
    expect(successor(health)).toBeUndefined();
    expect(refusals(health, 'b')).toEqual([]);
  });

  test('that leads keeps the only data member with the whole log from being stopped', () => {
    const health = group({ peers: ids(':0:1', ':0:0', ':0:0'), views: { c: { lastIndex: '99' } } });
    expect(refusals(health, 'b')).toEqual([expect.stringContaining('no data member is caught up')]);
    expect(refusals(health, 'c')).toEqual([]);
  });
});

describe('the id of a member', () => {
  const [short, long] = [ids('', ':0', ':0'), ids(':0:0', ':0:0', ':0:0')];

  test.each([
    [short, long],
    [long, short],
  ])('may be %j in the group and %j in the inventory', (peers, declared) => {
    const health = group({ peers, declared, views: { b: { raftId: peers[1] ?? '' } } });
    expect(refusals(health, 'b')).toEqual([]);
    expect(orderOf(health, { pending: names, first: [] })).toEqual(['b', 'c', 'a']);
    expect(successor(health)).toBe('c');
  });

  test('with another index is another member', () => {
    const health = group({ peers: long, declared: ids(':0', ':0', ':1') });
    expect(refusals(health, 'b')).toContainEqual(expect.stringContaining('not-as-declared'));
  });

  test('in its status shows an adapter that reaches another node [ROLL-3]', () => {
    const health = group({ peers: names, views: { c: { raftId: 'b' } } });
    expect(refusals(health, 'b')).toEqual([
      expect.stringContaining('its adapter reaches the node b, but the inventory expects c'),
      expect.stringContaining('no-quorum'),
    ]);
    expect(successor(health)).toBe('b');
  });
});
