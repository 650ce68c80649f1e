import { describe, expect, test } from 'vitest';

import { roleToStart, type Start } from '../../api/auth/start-role.ts';
import { standingNames } from '../../core/migration/overrides.ts';
import { startMigrationSchema } from '../../schemas/http/migration.ts';
import { startClusterSchema, startFleetSchema } from '../../schemas/http/rollout.ts';

const target = 'rocksdb:///data/b';

function migration(policy: object, more: object = {}): Start {
  const replica = { cluster: 'kv', member: 'n1' };
  const body = { replica, target, policy: { approval: 'manual', ...policy }, ...more };
  return { kind: 'migration', body: startMigrationSchema.parse(body) };
}

function rollout(kind: 'cluster' | 'fleet', given: object): Start {
  const policy = { target, approval: 'per-cluster', ...given };
  if (kind === 'fleet') return { kind, body: startFleetSchema.parse({ fleet: 'f', policy }) };
  return { kind, body: startClusterSchema.parse({ cluster: 'kv', policy }) };
}

describe('the start of a migration [AUTH-1]', () => {
  test.each([
    [{}, {}],
    [{ allow: [] }, { standalone: null }],
    [{ finalize: 'auto', deleteSource: true, probeFailures: null }, { mode: 'stopped' }],
    [{ compact: true, bytesPerSecond: '50MiB', rescueAfterSeconds: 60 }, { mode: 'live' }],
  ])('needs only operate with %j and %j', (policy, more) => {
    expect(roleToStart(migration(policy, more))).toEqual({ role: 'operate' });
  });

  test.each([
    ['policy.approval "none"', 'approves', migration({ approval: undefined })],
    ['mode "binary"', 'approves', migration({}, { mode: 'binary' })],
    ['standalone {"note":""}', 'overrides', migration({}, { standalone: { note: '' } })],
    ...standingNames.map(
      (name) => [`policy.allow ["${name}"]`, 'overrides', migration({ allow: [name] })] as const,
    ),
  ] as const)('needs approve with %s, which %s', (setting, effect, start) => {
    expect(roleToStart(start)).toEqual({ role: 'approve', setting, effect });
  });
});

describe.each(['cluster', 'fleet'] as const)('the start of a %s [AUTH-1]', (kind) => {
  test.each([
    {},
    { shape: 'binary', finalize: 'per-cluster' },
    { shape: 'staged', replica: { deleteSource: true } },
    { allow: [], stopLeader: false, smallGroup: false, continuesSingles: false },
    { maxLagEntries: 1000 },
  ])('needs only operate with %j', (policy) => {
    expect(roleToStart(rollout(kind, policy))).toEqual({ role: 'operate' });
  });

  test.each([
    ['approval', 'none', 'approves'],
    ['allow', ['trim-source'], 'overrides'],
    ['stopLeader', true, 'overrides'],
    ['smallGroup', true, 'overrides'],
    ['skipReplacedAfterSeconds', 900, 'overrides'],
    ['maxLagEntries', 1001, 'overrides'],
  ])('needs approve with %s %j, which %s', (field, value, effect) => {
    const setting = `policy.${field} ${JSON.stringify(value)}`;
    const needed = roleToStart(rollout(kind, { [field]: value }));
    expect(needed).toEqual({ role: 'approve', setting, effect });
  });
});

test('approval by wave needs approve for a fleet, whose start approves the first wave', () => {
  expect(roleToStart(rollout('fleet', { approval: 'per-wave' })).role).toBe('approve');
  expect(roleToStart(rollout('cluster', { approval: 'per-wave' })).role).toBe('operate');
});
