/** What `enroll` decides when servers are replaced. e2e/machines/enroll-timer has real ones. */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import { whyNoAnswer } from '../../cli/enroll/agent-answer.ts';
import { planRevocations, type KeyUsers } from '../../cli/enroll/plan-revocations.ts';
import { recordAfter } from '../../cli/enroll/replacements.ts';
import { requireSameCluster } from '../../cli/enroll/same-cluster.ts';
import { isAgreed } from '../../cli/enroll/unreached.ts';
import type { EnrollmentRecord } from '../../control/inventory/enrollment-record.ts';
import type { TrustedKey } from '../../control/signing/key-directory.ts';
import { askCluster } from '../../remote/ask-cluster.ts';
import type { Survey } from '../../remote/enrollment.ts';
import { consul, standIn, vault, type Answers } from '../activities/members/stand-in-server.ts';
import { alter, withStore } from '../control/open-store.ts';
import { memberOf, noClusters, PaperMachine } from './paper-machine.ts';

const keyOf = (name: string, isRevoked = false): TrustedKey => ({
  role: 'machine',
  name,
  key: `key of ${name}`,
  isRevoked,
});
const stored = { cluster: 'consul', labels: {}, members: [memberOf('consul', 'a')] };
const inventory = { version: 1, clusters: [stored] } as const;

/**
 * @param story the machines that each run finds, one letter for each. `?` marks a run with a dead
 * voter, `...` is a month, and `-a` the operator's revocation
 */
function recordOf(story: string): EnrollmentRecord | null {
  let record: EnrollmentRecord | null = null;
  let before: string[] = [];
  let [nowMs, revoked] = [0, ''];
  for (const word of story.split(' ')) {
    if (word === '...') nowMs += 30 * 86_400_000;
    else if (word.startsWith('-')) revoked += word;
    else {
      const after = word.replace('?', '').split('');
      const keys = 'abcdefgh'.split('').map((name) => keyOf(name, revoked.includes(name)));
      const seen = { before, after, keys, nowMs, identity: 'id', isWhole: !word.endsWith('?') };
      record = recordAfter(record, seen);
      expect(recordAfter(record, { ...seen, before: after }), 'a repeated run').toEqual(record);
      before = after;
    }
  }
  return record;
}

test.for([
  ['abc bcd', 'a'],
  ['abc def', 'abc'],
  ['abcde fgh', 'abcde'],
  ['abc bc ... bcd', 'a'],
  ['abc abcd bcd', 'a'],
  ['abc abcd? ... abcd? bcd', 'a'],
  ['abc abcdef cdef def', 'abc'],
  ['abc abcd bcde cdef def', 'abc'],
  ['abc abcd efg', 'abcd'],
  ['abc abcd bce cef efg', 'adbc'],
  ['abc abcd bce', 'a'],
  ['abc bc', ''],
  ['abc bcd cd', 'a'],
  ['abc bc abc ab', ''],
  ['abc abcd abc', ''],
  ['abc abcde bcde', ''],
  ['abc abcde ... cde', ''],
  ['abcde cde cdef', ''],
  ['abc bc -a bc bcd cd', ''],
  ['abcde cde -ab cde def', 'c'],
] as const)('after the runs %j, the replaced machines are %j [ENROLL-7]', ([story, replaced]) => {
  expect(
    recordOf(story)
      ?.departed.flatMap(({ host, isReplaced }) => (isReplaced ? host : []))
      .join(''),
  ).toBe(replaced);
});

test.for<[string, string, Partial<KeyUsers>]>([
  ['is revoked', 'abc bcd', { openRuns: async () => new Map([['fleet/f', ['b']]]) }],
  ['it may return', 'abc bc', {}],
  ['its agent has run', 'abc bcd', { agentsOf: async () => ['an agent'] }],
  ['a machine of consul', 'abc bcd', { inventory }],
  ['fleet/f names it', 'abc bcd', { openRuns: async () => new Map([['fleet/f', ['a']]]) }],
  ['fleet/f may name it', 'abc bcd', { openRuns: async () => new Map([['fleet/f', null]]) }],
])('the plan says of a departed machine’s key: %s [ENROLL-7]', async ([text, story, users]) => {
  const nobody: KeyUsers = {
    inventory: noClusters,
    agentsOf: async () => [],
    openRuns: async () => new Map(),
  };
  const { revoked, notes } = await planRevocations('vault', recordOf(story)?.departed ?? [], {
    ...nobody,
    ...users,
  });
  expect(revoked.flatMap(({ keys }) => keys)).toEqual(text === 'is revoked' ? ['key of a'] : []);
  for (const part of [text, 'still has the agents’ token']) expect(notes.join()).toContain(part);
});

test('without a survivor, a cluster needs its identity and silent agents [ENROLL-4]', async () => {
  const check = (
    identity: string | null,
    { agents = [] as string[], replaces = '', isRevoked = false, enrollment = recordOf('a') } = {},
  ): Promise<void> => {
    const control = { inventory, keys: [keyOf('a', isRevoked)], agentsOf: async () => agents };
    const run = { cluster: 'consul', control, enrollment, options: { replaces: [replaces] } };
    return requireSameCluster(run, [{ survey: new PaperMachine().survey, member: 'n1' }], identity);
  };
  await check('id');
  await check(null, { replaces: 'x,a' });
  await expect(check('other', { replaces: 'a', isRevoked: true })).rejects.toThrow('and not other');
  await expect(check('id', { agents: ['one'], replaces: 'a' })).rejects.toThrow('restored copy');
  await expect(check(null, { replaces: 'x' })).rejects.toThrow('add --replaces a');
  await expect(check('id', { enrollment: null })).rejects.toThrow('add --replaces a');
});

test('a surviving machine that serves another cluster does not change the identity [ENROLL-4]', async () => {
  const control = { inventory, keys: [keyOf('a')], agentsOf: async () => [] };
  const run = { cluster: 'consul', control, enrollment: recordOf('a') };
  const survey = { ...new PaperMachine().survey, config: { host: 'a' } } as Survey;
  const check = (identity: string | null): Promise<void> =>
    requireSameCluster(run, [{ survey, member: 'n1' }], identity);
  await check('id');
  await check(null);
  await expect(check('other')).rejects.toThrow('whose identity is other, and not id');
});

test('Vault and Consul’s mesh have an identity, and a datacenter’s name is none [ENROLL-4]', async () => {
  const ask = async (kind: 'vault' | 'consul', answers: Answers): ReturnType<typeof askCluster> =>
    askCluster({ kind, url: (await standIn(answers)).url, timeoutSeconds: 60 }, true);
  const health = { initialized: true, sealed: false, version: '2.0.1', cluster_id: 'v' };
  expect((await ask('vault', { ...vault(), 'sys/health': health })).identity).toBe('v');
  const dead = {
    ID: 'x',
    Node: '(unknown)',
    Address: '127.0.1.9:8300',
    Leader: false,
    Voter: true,
  };
  const answers = {
    'agent/self': Object.assign({}, consul('')['agent/self'], {
      Config: { NodeID: 'id-2', Version: '1.20.1', Datacenter: 'dc1' },
    }),
    'operator/raft/configuration': { Servers: [dead] },
  };
  expect(await ask('consul', answers)).toMatchObject({
    identity: null,
    unknown: [{ raftId: 'x' }],
  });
  const withMesh = { ...answers, 'connect/ca/roots': { TrustDomain: 'c.consul' } };
  expect((await ask('consul', withMesh)).identity).toBe('dc1.c.consul');
});

test('a record of 0.11.0 is read, changes no inventory, and is removed with its cluster', () =>
  withStore(async ({ inventories }, directory) => {
    const golden = readFileSync('test/golden/enrollment-record-1.json', 'utf8');
    alter(directory, `INSERT INTO last_check VALUES ('enrollment', 'consul', '${golden}')`);
    const revision = await inventories.put(inventory, 'test');
    expect(await inventories.enrollment('consul')).toEqual(recordOf('abc bc'));
    const change = { name: 'consul', before: stored, after: stored, by: 'test' };
    const enrollment = recordOf('a') ?? undefined;
    expect(await inventories.replaceCluster({ ...change, enrollment })).toEqual(revision);
    expect(await inventories.enrollment('consul')).toEqual(enrollment);
    await inventories.replaceCluster({ ...change, after: null });
    expect(await inventories.enrollment('consul')).toBeNull();
  }));

test('one slow answer of the control plane does not fail an agent [ENROLL-2]', async () => {
  const after = (failures: number, isRunning = true): Promise<string | null> => {
    let asks = 0;
    const answers = async (): Promise<boolean> =>
      (asks += 1) > failures || Promise.reject(new Error('late'));
    return whyNoAnswer({ answers, isRunning: async () => isRunning, say: () => {} }, 0);
  };
  expect(await Promise.all([after(1), after(Infinity), after(1, false)])).toEqual([
    null,
    'could not be asked (late)',
    'has exited',
  ]);
});

test('a server that is cut off takes no member out of the inventory [ENROLL-1]', () => {
  const agree = (...lists: string[]): boolean =>
    isAgreed(
      lists.map((list) => ({
        servers: list.split('').map((name) => ({ name, raftId: name, host: name, url: null })),
      })),
    );
  expect([agree('abc', 'cba'), agree('abc'), agree('abc', 'bcd', 'bcd')]).toEqual([
    true,
    false,
    false,
  ]);
});
