import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

import { describe, expect, test } from 'vitest';

import type { HostedReplica, ReplicaProcess } from '../../activities/contract.ts';
import { limitRefusal } from '../../api/auth/limit-verdict.ts';
import type { Principal } from '../../api/auth/principal.ts';
import { proxiedPrincipal } from '../../api/auth/proxied-principal.ts';
import {
  reachOf,
  type PinnedStorage,
  type Surroundings,
  type Touched,
} from '../../api/auth/replica-footprint.ts';
import { migrationInput } from '../../client/migration-request.ts';
import { clusterRequests, migrationRequests } from '../../client/steering-requests.ts';
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import type { Labels } from '../../core/roles.ts';
import { controlConfigSchema, type ApiConfig } from '../../schemas/control-config.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';

const at = (path: string): InstanceUris => families.expand(`rocksdb://${path}`);

function declared(cluster: string, labels: Labels, process: string | null = null): DeclaredCluster {
  const source = at(`/data/${cluster}`);
  const member = { member: 'n1', raftId: 'n1', host: 'm1', agentId: null, source, process };
  return { cluster, labels, members: [member] };
}

const inventory = [
  declared('mine', { team: 'a', env: 'prod' }),
  declared('also-mine', { team: 'a' }),
  declared('theirs', { team: 'b' }),
  declared('nobodys', {}),
  declared('shared', { team: 'a' }, 'p'),
  declared('neighbor', { team: 'b' }, 'p'),
];

interface Case extends Partial<Pick<Touched, 'host' | 'source' | 'target' | 'mode' | 'isRunning'>> {
  readonly cluster?: string;
  readonly labels?: Labels;
  readonly request?: string;
  readonly fleet?: string;
  readonly process?: Partial<ReplicaProcess>;
  readonly records?: readonly HostedReplica[];
  readonly surveys?: Surroundings['surveys'];
  readonly pinned?: readonly PinnedStorage[];
}

function refusal(given: Case): string | null {
  const { cluster = 'mine', labels = { team: 'a' }, request = 'start', fleet = null } = given;
  const replica = { cluster, member: 'n1' };
  const processes: ReplicaProcess[] = [
    { replica, mode: 'stopped', clusters: [], ...given.process },
  ];
  const answer = { replicas: given.records ?? [], processes };
  const { surveys = [{ host: 'm1', answer, problem: null }] } = given;
  const sides = { source: at(`/data/${cluster}`), target: at('/data/new') };
  const touched = { replica, host: 'm1', ...sides, mode: null, ...given };
  const { pinned = [] } = given;
  const reach = reachOf([touched], { inventory, surveys, pinned, isStart: request === 'start' });
  return limitRefusal(labels, { cluster, request, fleet, ...reach }, inventory);
}

const theirs = { cluster: 'theirs', member: 'n1' };
const record = { replica: theirs, primary: null, phase: null, migrationId: null, problem: null };
const input = migrationInput(
  { replica: theirs, host: 'm1', source: at('/data/theirs'), target: at('/data/new') },
  'test',
);
const pinned = [{ replica: theirs, rolloutId: 'r', host: 'm1', all: [input.target] }];
const mine = { ...record, replica: { cluster: 'mine', member: 'n1' } };
const withTheirs = { clusters: ['also-mine', 'theirs'] };

describe('a grant with labels [AUTH-2]', () => {
  test.each<[string, Case]>([
    ['its own cluster', {}],
    ['a cluster with all its labels', { labels: { team: 'a', env: 'prod' } }],
    ['a migration in place', { target: at('/data/mine') }],
    ['a target whose name only begins like another', { target: at('/data/theirs2') }],
    ['a stop of its other cluster', { process: { clusters: ['also-mine'] } }],
    ['a live migration in a shared process', { mode: 'live', process: withTheirs }],
    ['a migration that its agent will run live', { process: { ...withTheirs, mode: 'live' } }],
    ['a request that stops no node', { cluster: 'shared', request: 'pause', surveys: [] }],
    ['a rollback from its own team’s path', { request: 'rollback', target: at('/data/also-mine') }],
    [
      'a path that is pinned on another machine',
      { pinned: pinned.map((one) => ({ ...one, host: 'm2' })) },
    ],
    ['a repeated start whose target another has pinned', { pinned, isRunning: true }],
    [
      'a rollback whose target another is moving to',
      { request: 'rollback', records: [{ ...record, input }] },
    ],
    [
      'a rollback whose target another has moved to',
      { request: 'rollback', records: [{ ...record, uris: input.target }] },
    ],
    [
      'a rollback whose target the inventory gives to another',
      { request: 'rollback', target: at('/data/theirs') },
    ],
    [
      'a finalize after another has moved to a source that it has left',
      {
        request: 'finalize',
        records: [
          { ...record, uris: at('/data/mine') },
          { ...mine, uris: at('/data/new') },
        ],
      },
    ],
  ])('covers %s', (_, given) => {
    expect(refusal(given)).toBeNull();
  });

  test.each<[string, Case, string]>([
    ['another team’s cluster', { cluster: 'theirs' }, 'theirs does not have the labels team=a'],
    ['a cluster without labels', { cluster: 'nobodys' }, 'nobodys does not have'],
    ['an unknown cluster', { cluster: 'new' }, 'new is not in the stored inventory'],
    ['a cluster with one of two labels', { labels: { team: 'a', env: 'dev' } }, 'team=a,env=dev'],
    ['another machine', { host: 'm2' }, 'does not have mine/n1 on machine m2'],
    ['another’s source', { request: 'resume', source: at('/data/theirs') }, 'of theirs/n1'],
    ['a target inside another’s storage', { target: at('/data/theirs/x') }, 'of theirs/n1'],
    ['a target around another’s storage', { target: at('/data') }, 'of theirs/n1'],
    ['a target spelled with dots', { target: at('/data/x/..//theirs/') }, 'of theirs/n1'],
    ['a start into its own team’s storage', { target: at('/data/also-mine') }, 'of also-mine/n1'],
    [
      'a path that another has moved to',
      { records: [{ ...record, uris: input.target }] },
      'of theirs/n1',
    ],
    ['a path that another is moving to', { records: [{ ...record, input }] }, 'of theirs/n1'],
    ['a path that another has pinned', { pinned }, 'rollout r has pinned for theirs/n1'],
    ['a stop of another’s node', { process: withTheirs }, 'also stops a member of theirs'],
    ['a stop of an unknown cluster', { process: { clusters: ['x'] } }, 'x is not in the stored'],
    [
      'an upgrade of a shared live node',
      { mode: 'binary', process: { ...withTheirs, mode: 'live' } },
      'also stops',
    ],
    ['a process that the inventory shares', { cluster: 'shared' }, 'a member of neighbor'],
    ['a silent agent', { surveys: [{ host: 'm1', answer: null, problem: 'silent' }] }, 'silent'],
    [
      'an earlier agent',
      { surveys: [{ host: 'm1', answer: { replicas: [], processes: [] }, problem: null }] },
      'older than 0.11.0',
    ],
  ])('does not cover %s', (_, given, reason) => {
    expect(refusal(given)).toContain(reason);
  });

  test('gets a retryable refusal only if a silent agent is the only obstacle', () => {
    const reach = (host: string, answer: { replicas: []; processes: [] } | null) =>
      reachOf(
        [
          { ...input, mode: null },
          { ...input, host },
        ],
        {
          inventory,
          surveys: [
            answer ? { host: 'm1', answer, problem: null } : { host: 'm1', answer, problem: '' },
          ],
          isStart: true,
        },
      ).mayPass === true;
    const old = reach('m1', { replicas: [], processes: [] });
    expect([reach('m1', null), reach('m2', null), old]).toEqual([true, false, false]);
  });

  test('covers only a pause and a rollback in a fleet’s run', () => {
    const all = [
      'start',
      'resume-from-record',
      ...Object.keys({ ...migrationRequests, ...clusterRequests }),
    ];
    const covered = all.filter((request) => refusal({ request, fleet: 'f' }) === null);
    expect(covered).toEqual(['pause', 'rollback']);
  });
});

describe('a user behind a proxy [AUTH-3]', () => {
  const grants = [
    { group: 'Équipe A', role: 'approve', labels: { team: 'a' } },
    { group: 'oncall', role: 'operate' },
  ];
  const viewer = [{ role: 'view', labels: null }];

  function configured(config: object): ApiConfig {
    const proxy = { addresses: ['127.0.0.1'], origin: 'https://example.com', ...config };
    // The command parses its configuration twice.
    return controlConfigSchema.parse(controlConfigSchema.parse({ api: { proxy } })).api;
  }

  function signIn(config: object, ...lines: [string, string][]): Principal | null {
    const { proxy } = configured(config);
    const headers = { 'x-forwarded-user': 'user', ...Object.fromEntries(lines) };
    const rawHeaders = lines.flat().map((text) => Buffer.from(text).toString('latin1'));
    const socket = { remoteAddress: '127.0.0.1' } as Socket;
    return proxiedPrincipal({ headers, socket, raw: { rawHeaders } as IncomingMessage }, proxy);
  }

  test('gets each grant of the groups, with its own labels', () => {
    const user = signIn({ groups: { grants } }, ['X-Forwarded-Groups', 'admin, Équipe A, oncall']);
    expect(user?.grants).toEqual([
      { role: 'approve', labels: { team: 'a' } },
      { role: 'operate', labels: null },
    ]);
  });

  test('keeps the role of the role header, without a warning', () => {
    const user = signIn({ roleHeader: 'x-role' }, ['x-role', 'approve']);
    expect(user?.grants).toEqual([{ role: 'approve', labels: null }]);
    expect(user).not.toHaveProperty('warning');
    expect(signIn({})).not.toHaveProperty('warning');
  });

  test('gains nothing from a list in the role header, and learns why', () => {
    expect(signIn({ roleHeader: 'x-role' }, ['x-role', 'everyone,approve'])).toMatchObject({
      grants: viewer,
      warning: expect.stringContaining('api.proxy.groups'),
    });
  });

  test('gains nothing from a header that the proxy may not strip', () => {
    const oncall: [string, string] = ['x-forwarded-groups', 'oncall'];
    expect(signIn({}, oncall)?.grants).toEqual(viewer);
    expect(signIn({ groups: { grants } }, ['x-forwarded-role', 'admin'])?.grants).toEqual(viewer);
    expect(signIn({ groups: { grants } }, oncall, oncall)?.grants).toEqual(viewer);
  });

  test.each([{}, { roleHeader: null }])('[AUTH-3] cannot claim a role under %j', (config) => {
    expect(signIn(config, ['x-forwarded-role', 'admin'])?.grants).toEqual(viewer);
  });

  test.each([
    ['oncall,', 'an empty name'],
    ['x\\,oncall', 'escaped or quoted'],
    ['"x,oncall,y"', 'escaped or quoted'],
    ['a,x, oncall', 'only some separators'],
    ['cn=x,oncall,dc=example', 'an LDAP name'],
  ])('[AUTH-3] gains nothing from the ambiguous list %s', (list, reason) => {
    expect(signIn({ groups: { grants } }, ['x-forwarded-groups', list])).toMatchObject({
      grants: viewer,
      warning: expect.stringContaining(reason),
    });
  });

  test.each(['a,oncall ,b', 'a,\u00a0oncall'])('gains nothing from a similar name: %s', (list) => {
    expect(signIn({ groups: { grants } }, ['x-forwarded-groups', list])?.grants).toEqual(viewer);
  });

  test('has groups that only the configured separator divides', () => {
    const withComma = [...grants, { group: 'cn=a,dc=x', role: 'admin' }];
    const rolesOf = (list: string) =>
      signIn({ groups: { separator: '|', grants: withComma } }, [
        'x-forwarded-groups',
        list,
      ])?.grants.map(({ role }) => role);
    expect(rolesOf('oncall|cn=a,dc=x')).toEqual(['operate', 'admin']);
    expect(rolesOf('mine,oncall')).toEqual(['view']);
    expect(() => signIn({ groups: { grants: withComma } })).toThrow(/without the separator/);
    expect(() => signIn({ groups: { separator: '', grants } })).toThrow(/one punctuation/);
    expect(signIn({ groups: { grants } }, ['x-forwarded-groups', 'x|oncall'])).toMatchObject({
      grants: viewer,
      warning: expect.stringContaining('api.proxy.groups.separator'),
    });
  });

  test.each([{}, null])('is not made unlimited by the labels %j', (labels) => {
    const groups = { grants: [{ group: 'g', role: 'approve', labels }] };
    expect(() => signIn({ groups })).toThrow(/labels/);
  });
});
