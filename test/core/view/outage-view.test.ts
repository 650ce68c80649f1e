import { expect, test } from 'vitest';

import { withoutOutput } from '../../../core/text/without-output.ts';
import { outageIn, type SeenServer } from '../../../core/view/outage-view.ts';

/** @param ofC the leader's rating of `c`, or `dropped` if it does not list that server */
function textOf(c: Partial<SeenServer>, ofC: boolean | 'unrated' | 'dropped'): string {
  const rating = typeof ofC === 'boolean' && { healthy: ofC };
  const listed = ofC === 'dropped' ? [] : [{ raftId: 'c', voter: true, ...rating }];
  const members = [...['a', 'b'].map((raftId) => ({ raftId, voter: true })), ...listed];
  const indexes = { term: '1', commitIndex: '1', appliedIndex: '1', lastIndex: '1' };
  const raft = { ...indexes, role: 'leader', leader: 'a', members, changePending: false } as const;
  const servers = ['a', 'b', 'c'].map((member): SeenServer => {
    const seen = { member, raftId: member, raft, problem: null, halfWay: null, isAway: false };
    return member === 'c' ? { ...seen, ...c } : seen;
  });
  const { texts, voters } = outageIn('kv', servers);
  return [...texts, voters].join('; ');
}

const stop = { sinceMs: Date.UTC(2001, 0, 1, 3, 2), isDown: true };
const away = { raft: null, isAway: true };

test.for<[Parameters<typeof textOf>[0], Parameters<typeof textOf>[1], string]>([
  [{ raft: null, stop }, false, 'c is down since 03:02 UTC; kv has 2 of 3 voters'],
  [{ ...away, stop }, 'dropped', 'c is down since 03:02 UTC; kv has 2 of 3 voters'],
  [{ raft: null, absence: 'sealed' }, false, 'c is sealed; kv has 2 of 3 voters'],
  [away, 'unrated', 'c does not answer; kv has at least 2 of 3 voters'],
  [away, true, 'kv has 3 of 3 voters'],
  [{ stop }, false, 'kv has 3 of 3 voters'],
])('a server that is %j and rated %j gives %j [OPS-18]', ([c, ofC, text]) => {
  expect(textOf(c, ofC)).toBe(text);
});

test.for(['exit code 2', 'ended by SIGKILL', 'it ran longer than 9 ms and was killed'])(
  'the output of a command that has ended with %j is left out [OPS-18]',
  (end) => {
    const failure = `The start hook of kv/n1 failed: ${end}`;
    expect(withoutOutput(failure)).toBe(failure);
    const text = withoutOutput(`${failure}: a secret\nand another`);
    expect(text).toBe(`${failure}; its output is in the agent’s log on that machine`);
  },
);
