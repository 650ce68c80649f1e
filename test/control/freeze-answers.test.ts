/** Which freezes an answer has, in which order, and who may create or lift one [OPS-21]. */
import type { FastifyRequest } from 'fastify';
import { expect, onTestFinished, test, vi } from 'vitest';

import { freezeVerdict } from '../../api/auth/freeze-verdict.ts';
import { auditUnfrozen, mostFreezes, plannedFreeze } from '../../control/freezes/change-freezes.ts';
import { freezesOf } from '../../control/freezes/freeze-coverage.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { inventoryDigest } from '../../control/inventory/inventory-table.ts';
import { recallRun } from '../../control/runs/recall-run.ts';
import { scheduleObstacle } from '../../control/runs/schedule-obstacle.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import {
  comingAfter,
  freezesBefore,
  frozenWaiting,
  momentText,
  standingAt,
  withFreezes,
  type Freeze,
} from '../../core/migration/freezes.ts';
import type { Grant, Labels } from '../../core/roles.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { families, manyRollouts, withStore } from './open-store.ts';

const later = Date.parse('2999-01-01');

function freezeOf(id: string, more: Partial<Freeze> = {}): Freeze {
  const scope = { cluster: null, labels: null, fromMs: null, untilMs: null };
  return { id, by: 'ann', reason: 'a sale', createdMs: 1, ...scope, ...more };
}

const idsOf = (freezes: readonly Freeze[] = []): string => freezes.map(({ id }) => id).join(' ');

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Clusters with the same label `process` share a process. */
async function declare(store: ControlStore, labels: Record<string, Labels>, dryRun = false) {
  const clusters = Object.entries(labels).map(([name, own]) => {
    const n1 = { host: 'm1', source: `local:///data/${name}`, process: own['process'] };
    return [name, { labels: own, members: { n1 } }];
  });
  const text = JSON.stringify({ version: 1, clusters: Object.fromEntries(clusters) as unknown });
  const content = canonicalJson(parseInventory(families, text, 'inventory.yaml'));
  const digest = inventoryDigest(content);
  return store.inventories.replace({ content, digest, by: 'ann', expected: null, dryRun });
}

test('active freezes are listed by latest end, and future freezes by earliest start', () => {
  const all = [
    freezeOf('ended', { untilMs: 10 }),
    freezeOf('short', { untilMs: 11 }),
    freezeOf('endless', { fromMs: 10 }),
    freezeOf('long', { untilMs: 20 }),
    freezeOf('last', { fromMs: 30 }),
    freezeOf('next', { fromMs: 11 }),
  ];
  expect(idsOf(standingAt(all, 10))).toBe('endless long short');
  expect(idsOf(comingAfter(all, 10))).toBe('next last');
  expect(idsOf(freezesBefore({ freezes: all.slice(3) }, 30).freezes)).toBe('long next');
  expect(freezesBefore({ freezes: all.slice(4) }, 11)).toEqual({});
  expect(momentText(Date.UTC(10_000, 0, 1))).toBe('10000-01-01 00:00 UTC');
});

test('a query for a cluster returns only its own freezes, at most ten active and ten future ones', () =>
  withStore(async (store) => {
    await declare(store, { c0: { process: 'p' }, c1: { process: 'p' }, c2: {} });
    for (const i of range(11)) {
      await store.freezes.put(freezeOf(`s${i}`, { untilMs: later + i }));
      await store.freezes.put(freezeOf(`c${i}`, { fromMs: later + i }));
    }
    const shown = 's10 s9 s8 s7 s6 s5 s4 s3 s2 s1 c0 c1 c2 c3 c4 c5 c6 c7 c8 c9';
    expect(idsOf(await freezesOf(store, { clusters: ['c0'] }))).toBe(shown);
    await store.freezes.put(freezeOf('shared', { cluster: 'c1' }));
    expect(idsOf(await freezesOf(store, { clusters: ['c2'] }))).toBe(shown);
    expect(idsOf(await freezesOf(store, { clusters: ['c0'] }))).toMatch(/^shared s10 .* s2 c0/);
    expect(idsOf(await store.freezes.open(['c2']))).not.toContain('shared');
  }));

test('a query for a fleet summarizes the freezes beyond 20, and still covers every frozen cluster', () =>
  withStore(async (store) => {
    const snapshot = await store.snapshots.put(manyRollouts(40));
    const { clusters } = await store.snapshots.page({ snapshot, from: 0, limit: 40 });
    for (const [i, { cluster }] of clusters.slice(0, 39).entries()) {
      await store.freezes.put(freezeOf(`f${i}`, { cluster, untilMs: later - i }));
      await store.freezes.put(freezeOf(`again${i}`, { cluster, untilMs: later - 100 }));
    }
    await store.freezes.put(freezeOf('other', { cluster: 'elsewhere' }));
    const found = await freezesOf(store, { snapshot });
    expect(found.flatMap(({ positions }) => positions)).toEqual(range(39));
    const rest = { more: 19, fromMs: null, untilMs: later - 20 };
    expect(found.slice(19)).toMatchObject([{ id: 'f19' }, rest]);
    expect(frozenWaiting(found.at(-1) as Freeze)).toMatchObject({
      reason: 'one of 19 further freezes covers it',
      remedy: 'wait, or run "quorumshift freeze list"',
    });
    expect(withFreezes(found).freezes).toHaveLength(20);
    expect(await scheduleObstacle(store, { fleet: 'f', snapshot })).toBeNull();
    await store.freezes.put(freezeOf('all', { untilMs: later - 50 }));
    expect((await freezesOf(store, { snapshot })).slice(20)).toMatchObject([rest, { id: 'all' }]);
    expect(await scheduleObstacle(store, { fleet: 'f', snapshot })).toMatchObject({
      freeze: { id: 'all' },
    });
  }));

test('the store’s clock, not the client’s, decides whether a freeze is active', () =>
  withStore(async (store) => {
    const snapshot = await store.snapshots.put(manyRollouts(1));
    const realMs = Date.now();
    // The store has a thread of its own, with the real clock.
    const clock = vi.spyOn(Date, 'now').mockReturnValue(later + 1e10);
    onTestFinished(() => clock.mockRestore());
    const request = { reason: 'a sale', until: '2999-01-01' };
    const freeze = await plannedFreeze(store, request, { id: 'f', by: 'ann' });
    await store.freezes.put(freeze);
    expect(await scheduleObstacle(store, { fleet: 'f', snapshot })).toEqual({ freeze });
    const asked = { subject: 'freeze', onlyHolds: true, freezesOf: { clusters: ['c0'] } };
    const { freezes, nowMs = 0 } = await recallRun(store, asked);
    expect([freezes, nowMs >= realMs && nowMs < later]).toEqual([[freeze], true]);
  }));

test('the number of freezes is limited, but other freezes never block a freeze of all clusters', () =>
  withStore(async (store) => {
    await declare(store, { c0: {} });
    const plan = (scope: object) =>
      plannedFreeze(store, { reason: 'a sale', ...scope }, { id: 'new', by: 'ann' });
    const put = (i: number) => store.freezes.put(freezeOf(`f${i}`, { cluster: 'c0' }));
    await Promise.all(range(mostFreezes).map(put));
    await expect(plan({ cluster: 'c0' })).rejects.toThrow('which is the limit');
    await plan({});
    await store.freezes.lift({ id: 'f0', by: 'ann' });
    await plan({ cluster: 'c0' });
    const labels = Object.fromEntries(range(33).map((i) => [`l${i}`, '']));
    await expect(plan({ labels })).rejects.toThrow('over 32 labels');
  }));

test('replacing the inventory reports the clusters that the change takes out of a freeze', () =>
  withStore(async (store) => {
    const [prod, p] = [{ env: 'prod' }, { process: 'p' }];
    await declare(store, { kept: prod, renamed: { ...prod, ...p }, beside: p, removed: prod });
    const freeze = freezeOf('f', { labels: prod });
    for (const one of [freeze, freezeOf('all'), freezeOf('named', { cluster: 'removed' })])
      await store.freezes.put(one);
    const after = { kept: prod, renamed: { stage: 'prod', ...p }, beside: p, added: prod };
    for (const dryRun of [true, false]) {
      const { unfrozen = [] } = await declare(store, after, dryRun);
      expect(unfrozen.map((one) => [one.freeze.id, one.clusters.toSorted()])).toEqual([
        ['f', ['beside', 'removed', 'renamed']],
        ['named', ['removed']],
      ]);
    }
    expect(await declare(store, after)).not.toHaveProperty('unfrozen');
    await auditUnfrozen(store, { by: 'bob', unfrozen: [{ freeze, clusters: ['a'] }] });
    expect(await store.audit.page({ subject: 'freeze/f', limit: 2 })).toMatchObject([
      { by: 'bob', action: 'freeze.narrow', reason: 'the new inventory takes a out of it' },
    ]);
  }));

test('a team freezes only its own clusters, and lifts only its own freezes', () =>
  withStore(async (store) => {
    await declare(store, { a1: { team: 'a', env: 'prod', db: 'x' }, b1: { team: 'b', db: 'x' } });
    await store.freezes.put(freezeOf('own', { by: 'ann (token 1)' }));
    await store.freezes.put(freezeOf('other', { by: 'bob' }));
    const verdict = async (grants: Grant[], request: object) => {
      const principal = { id: '1', name: 'ann', by: 'token', grants };
      return freezeVerdict(store, { principal, ...request } as unknown as FastifyRequest);
    };
    const team: Grant = { role: 'approve', labels: { team: 'a' } };
    const [operator, approver, viewer] = (['operate', 'approve', 'view'] as const).map(
      (role): Grant => ({ role, labels: null }),
    ) as [Grant, Grant, Grant];
    const create = (body: object, grants = [team, viewer]) =>
      verdict(grants, { method: 'POST', body });
    expect(await create({ labels: { env: 'prod' } })).toEqual({
      grant: team,
      body: { labels: { env: 'prod', team: 'a' } },
    });
    expect(await create({ cluster: 'a1' })).toEqual({ grant: team, body: { cluster: 'a1' } });
    // The route refuses labels that match nothing, so the verdict must not widen them.
    const nothing = { labels: { team: 'c' } };
    expect(await create(nothing)).toEqual({ grant: team, body: nothing });
    for (const body of [{}, { cluster: 'b1' }, { cluster: 'unknown' }, { labels: { db: 'x' } }])
      expect(await create(body)).toMatchObject({ grant: null });
    expect(await create({ labels: { env: 'prod' } }, [team, operator])).toEqual({
      grant: operator,
    });
    const lift = async (id: string, ...grants: Grant[]) =>
      (await verdict(grants, { method: 'DELETE', params: { id } })).grant;
    expect(await lift('own', team)).toBe(team);
    expect(await lift('unknown', team)).toBe(team);
    expect(await lift('other', team, operator)).toBeNull();
    expect(await lift('other', team, approver)).toBe(approver);
  }));
