/** The pure verdicts: whether a member may stop, which copy it returns to, and what it has lost. */
import { expect, test } from 'vitest';

import type { Loss, Side } from '../../core/migration/losses.ts';
import { rollbackVerdict, type CopyFinding } from '../../core/migration/rollback-verdict.ts';
import type { GroupHealth, SeenMember } from '../../core/raft/quorum.ts';
import type { RaftView } from '../../core/raft/raft-view.ts';
import {
  isSmall,
  shrunkenText,
  stopVerdict,
  whyNotServing,
  type OwnSight,
  type StopQuestion,
} from '../../core/raft/stop-verdict.ts';
import {
  isAhead,
  outlineText,
  regression,
  type StateOutline,
} from '../../storage/binding/migration/state-outline.ts';

type Found = CopyFinding['fit'] | 'missing' | 'foreign';

function findingOf(found: Found): CopyFinding {
  if (found === 'missing') return { fit: 'lost', isMissing: true };
  return found === 'foreign'
    ? { fit: 'doubtful', isMissing: true }
    : { fit: found, isMissing: false };
}

test.for<[Found, Found, Side | null, Loss[], string]>([
  ['proven', 'proven', 'target', [], 'return'],
  ['proven', 'ahead', 'target', [], 'copy-back'],
  ['proven', 'ahead', 'target', ['target-lost'], 'copy-back'],
  ['ahead', 'proven', 'target', [], 'return'],
  ['ahead', 'proven', 'target', ['source-lost'], 'copy-back'],
  ['ahead', 'ahead', 'target', [], 'copy-back'],
  ['doubtful', 'proven', 'target', [], 'copy-back'],
  ['proven', 'lost', 'target', [], 'ask target-lost'],
  ['proven', 'lost', 'target', ['target-lost'], 'return'],
  ['proven', 'doubtful', 'target', [], 'ask target-lost target-behind'],
  ['proven', 'doubtful', 'target', ['target-behind'], 'copy-back'],
  ['lost', 'doubtful', 'target', [], 'ask target-behind'],
  ['lost', 'lost', 'target', [], 'ask'],
  ['missing', 'ahead', 'target', [], 'ask source-lost'],
  ['missing', 'ahead', 'target', ['target-behind'], 'ask source-lost'],
  ['missing', 'ahead', 'target', ['source-lost'], 'copy-back'],
  ['foreign', 'ahead', 'target', [], 'ask source-lost'],
  ['ahead', 'proven', 'source', [], 'return'],
  ['lost', 'proven', 'source', [], 'ask source-lost'],
  ['lost', 'proven', 'source', ['source-lost'], 'copy-back'],
  ['doubtful', 'lost', 'source', [], 'ask source-behind'],
  ['proven', 'lost', null, [], 'return'],
  ['doubtful', 'proven', null, [], 'copy-back'],
  ['foreign', 'proven', null, [], 'ask source-lost source-behind'],
  ['doubtful', 'doubtful', null, [], 'ask source-behind target-behind'],
])('source %s, target %s, ran on %s, accepted %j: %s [CUT-11] [CUT-12] [CUT-13]', (row) => {
  const [source, target, ranOn, accepted, expected] = row;
  const verdict = rollbackVerdict({
    source: findingOf(source),
    target: findingOf(target),
    ranOn,
    unshared: [],
    accepted,
  });
  expect([verdict.do, ...(verdict.do === 'ask' ? verdict.choices : [])].join(' ')).toBe(expected);
});

test.for<[Found, Found, Side | null, Side[], Loss[], string]>([
  ['ahead', 'ahead', 'target', ['source', 'target'], [], 'ask source-lost target-lost'],
  ['ahead', 'ahead', 'source', ['source', 'target'], [], 'ask source-lost target-lost'],
  ['ahead', 'ahead', 'target', ['source', 'target'], ['source-lost'], 'copy-back'],
  ['ahead', 'ahead', 'target', ['source', 'target'], ['target-lost'], 'return'],
  ['ahead', 'ahead', 'source', ['source', 'target'], ['source-lost'], 'copy-back'],
  [
    'ahead',
    'ahead',
    'target',
    ['source', 'target'],
    ['target-behind'],
    'ask source-lost target-lost',
  ],
  ['ahead', 'ahead', 'target', ['source'], [], 'return'],
  ['ahead', 'ahead', 'source', ['target'], [], 'copy-back'],
  ['doubtful', 'proven', 'target', ['source'], [], 'ask source-lost source-behind'],
  ['doubtful', 'ahead', 'target', ['source', 'target'], ['source-behind'], 'return'],
  ['ahead', 'doubtful', 'target', ['source'], ['target-behind'], 'copy-back'],
  ['lost', 'ahead', 'target', ['source'], [], 'ask source-lost'],
])('source %s, target %s, ran on %s, own writes on %j, accepted %j: %s [CUT-26]', (row) => {
  const [source, target, ranOn, unshared, accepted, expected] = row;
  const copies = { source: findingOf(source), target: findingOf(target) };
  const verdict = rollbackVerdict({ ...copies, ranOn, unshared, accepted });
  expect([verdict.do, ...(verdict.do === 'ask' ? verdict.choices : [])].join(' ')).toBe(expected);
});

const copied: StateOutline = {
  firstIndex: 1n,
  lastIndex: 9n,
  lastTerm: 2n,
  snapshotIndex: 4n,
  term: 3n,
  vote: 'a',
};
const emptied = { firstIndex: 1n, lastIndex: 0n };

test.for<[string, 'behind' | 'ahead' | 'level', Partial<StateOutline>, Partial<StateOutline>?]>([
  ['no change', 'level', {}],
  ['another entry', 'ahead', { lastIndex: 10n }],
  ['an entry less', 'behind', { lastIndex: 8n }],
  ['fewer entries of a new leader', 'ahead', { lastIndex: 6n, lastTerm: 3n }],
  ['a higher term', 'ahead', { term: 4n }],
  ['a lower term and more entries', 'behind', { term: 2n, lastIndex: 10n }],
  ['a first vote', 'ahead', {}, { vote: null }],
  ['another vote', 'behind', { vote: 'b' }],
  ['no vote', 'behind', { vote: null }],
  ['another vote in a new term', 'ahead', { term: 4n, vote: 'b' }],
  ['a newer snapshot', 'ahead', { snapshotIndex: 5n }],
  ['a snapshot in place of its log', 'ahead', { ...emptied, snapshotIndex: 9n }],
  ['an external snapshot in place of its log', 'ahead', { ...emptied, externalIndex: 10n }],
  ['too old an external snapshot', 'behind', { ...emptied, externalIndex: 8n }],
  [
    'an external snapshot beside an empty log',
    'level',
    { ...emptied, externalIndex: 10n },
    emptied,
  ],
  ['its first absent file', 'behind', { absentFiles: 1n, snapshotIndex: 5n }],
  ['more absent files', 'behind', { absentFiles: 2n }, { absentFiles: 1n }],
  [
    'more of them in a new snapshot',
    'ahead',
    { absentFiles: 2n, snapshotIndex: 5n },
    { absentFiles: 1n },
  ],
  ['fewer files', 'behind', { listedFiles: 3n }, { listedFiles: 4n }],
  [
    'fewer files in a new snapshot',
    'ahead',
    { listedFiles: 3n, snapshotIndex: 5n },
    { listedFiles: 4n },
  ],
  ['no count of its files', 'level', {}, { listedFiles: 4n }],
])('a state with %s is %s [CUT-12]', ([, expected, change, earlier]) => {
  const [now, before] = [
    { ...copied, ...change },
    { ...copied, ...earlier },
  ];
  expect(regression(now, before) !== null).toBe(expected === 'behind');
  expect(isAhead(now, before)).toBe(expected === 'ahead');
});

test('an operator who has to choose is shown each part of a state [CUT-12]', () => {
  expect(outlineText(copied)).toBe('entries 1..9 (last term 2), snapshot 4, term 3, vote for a');
  expect(outlineText({ ...copied, ...emptied, snapshotIndex: 0n, vote: null })).toBe(
    'no entries, no snapshot, term 3, no vote',
  );
});

/** @param peers n1, n2 and so on: `v`oter, `u`nhealthy voter, `w`itness or `l`earner */
function view(peers: string, more: Partial<RaftView> = {}): RaftView {
  const members = peers.split('').map((kind, i) => ({
    raftId: `n${i + 1}`,
    voter: kind !== 'l',
    healthy: kind !== 'u',
    witness: kind === 'w',
  }));
  const indexes = { commitIndex: '100', appliedIndex: '100', lastIndex: '100' };
  return {
    role: 'follower',
    term: '3',
    leader: 'n1',
    ...indexes,
    members,
    changePending: false,
    ...more,
  };
}

function sight(peers: string, more: Partial<RaftView> = {}): OwnSight {
  return { raft: view(peers, more), problem: null, hasAdapter: true };
}

/** The members of a rollout, of which n1 leads. */
function group(...changes: readonly Partial<SeenMember>[]): GroupHealth {
  const members = changes.map((change, i) => {
    const raft = view('v'.repeat(changes.length), { role: i === 0 ? 'leader' : 'follower' });
    return {
      member: `n${i + 1}`,
      raftId: `n${i + 1}`,
      raft,
      problem: null,
      halfWay: null,
      ...change,
    };
  });
  return { members, maxLagEntries: 10 };
}

function small(...changes: readonly Partial<SeenMember>[]): GroupHealth {
  return { ...group(...changes), voters: 2 };
}

const [silent, busy] = [{ raft: null }, { halfWay: 'copy' }];
const down = { raft: null, absence: 'no-process' } as const;
const shrunken = sight('vv', { expectedVoters: 3 });
const back = { isRollback: true };
const locked = { isRollback: true, isLocked: true };

test.for<[string, string, GroupHealth | OwnSight, Partial<StopQuestion>?]>([
  ['it sees a pending change', 'change-pending', sight('vvv', { changePending: true })],
  ['it is a learner', 'yes', sight('vluu', { role: 'learner' })],
  ['only witnesses would remain', 'no-quorum', sight('wvw')],
  ['a witness and a voter remain', 'yes', sight('vvw')],
  ['it does not know its id', 'no-quorum', sight('vvu', { raftId: 'other' })],
  ['a learner is the third', 'warning', sight('vvl')],
  ['autopilot is about to promote the third', 'no-quorum', sight('vvl', { program: 'consul' })],
  ['its group has shrunk', 'no-quorum', shrunken],
  ['that is overridden', 'warning', shrunken, { mayBeShrunken: true }],
  ['it rolls back in that group', 'warning', shrunken, back],
  ['it stays up in that group', 'yes', shrunken, { staysUp: true }],
  ['all three answer', 'yes', group({}, {}, {})],
  ['one of five is silent', 'unreachable', group({}, {}, {}, {}, silent)],
  ['it rolls back, and one of five is silent', 'yes', group({}, {}, {}, {}, silent), back],
  ['it rolls back, and one of three is down', 'unreachable no-quorum', group({}, {}, down), back],
  ['it rolls back, and the leader is down', 'unreachable no-leader', group(down, {}, {}), back],
  ['it rolls back, and is down', 'absent', group({}, down, down), back],
  ['it rolls back, and is in transition', 'yes', group({}, busy, {}), back],
  ['it rolls back as the leader', 'yes', group(busy, {}, {}), { ...back, member: 'n1' }],
  ['it rolls back beside another', 'at-risk', group({}, {}, {}, {}, busy), back],
  ['it has the lock for that', 'yes', group({}, {}, {}, {}, busy), locked],
  ['it is one of two', 'warning', small({}, busy)],
  ['it is neither of two', 'not-as-declared', small({}, {}), { member: 'n3' }],
  ['it is down, as one of two', 'absent', small(busy, down)],
  ['the other is in transition', 'at-risk', small(busy, {})],
  ['the other is silent', 'unreachable', small(silent, {})],
  ['the other is a candidate', 'unhealthy', small({ raft: view('vv', { role: 'candidate' }) }, {})],
  ['the other has no adapter', 'warning', small({ ...silent, hasAdapter: false }, {})],
  ['it rolls back, and the other is silent', 'warning', small(silent, {}), back],
  ['it rolls back beside the other', 'at-risk', small(busy, {}), back],
  ['it has the lock of the two', 'warning', small(busy, {}), locked],
  ['the two are of three, and one is silent', 'no-quorum', small(silent, sight('vvv')), back],
  ['the two are of three, and both answer', 'yes', small({}, sight('vvv')), back],
])('may n2 stop if %s? %s [AVAIL-1] [AVAIL-2]', ([, expected, seen, more]) => {
  const question = { member: 'n2', staysUp: false, isUnderWay: false, isRollback: false, ...more };
  const { refusals, isAbsent, warning } = stopVerdict(seen, question);
  const allowed = isAbsent ? 'absent' : warning === null ? 'yes' : 'warning';
  expect(refusals.map(({ kind }) => kind).join(' ') || allowed).toBe(expected);
});

test('a group with fewer than three voters is small, and a larger one never counts as shrunken [AVAIL-1]', () => {
  expect([1, 2, 3].map((voters) => isSmall({ ...group({}, {}, {}), voters }))).toEqual([
    true,
    true,
    false,
  ]);
  expect([group({}, {}), { ...group({}, {}), voters: 3 }].map(isSmall)).toEqual([false, true]);
  expect(shrunkenText(view('vvv', { expectedVoters: 5 }))).toBeNull();
});

test.for<[Partial<RaftView>, string | null]>([
  [{ role: 'leader' }, null],
  [{ role: 'follower' }, null],
  [{ role: 'learner' }, null],
  [{ role: 'learner', program: 'consul' }, 'autopilot has not made it a voter again'],
  [{ role: 'candidate' }, 'its role is candidate'],
  [{ leader: null }, 'it knows no leader'],
])('why a member with %j does not serve: %s [AVAIL-1]', ([more, reason]) => {
  expect(whyNotServing(sight('vvv', more))).toBe(reason);
});
