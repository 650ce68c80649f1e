/** Freezes in the control store: their dates, what they cover, and their backup [OPS-21]. */
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { FreezeClient } from '../../client/freezes/freeze-client.ts';
import { specOf } from '../../client/temporal/schedule-spec.ts';
import { freezesOf } from '../../control/freezes/freeze-coverage.ts';
import { periodOf } from '../../core/migration/freeze-period.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { policyFileSchema, requestPolicySchema } from '../../schemas/policy-file.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { missing } from '../setup/toolchain.ts';
import { families, locationOf, manyRollouts, onBothDatabases } from './open-store.ts';

const nowMs = Date.parse('2027-03-01T12:00:00Z');
const berlin = { timeZone: 'Europe/Berlin' };
const iso = (ms: number | null) => (ms === null ? '-' : new Date(ms).toISOString().slice(5, 16));

test.each([
  [{}, '- -'],
  [{ from: '2027-11-25', until: '2027-11-30', ...berlin }, '11-24T23:00 11-30T23:00'],
  // The clocks change on that day, which has 23 hours.
  [{ from: '2027-03-28', until: '2027-03-28', ...berlin }, '03-27T23:00 03-28T22:00'],
  [{ from: '2027-03-01', until: '2027-03-01' }, '- 03-02T00:00'],
  [
    { from: ' 2027-07-01 18:00 ', until: '2027-07-02T06:00Z', ...berlin },
    '07-01T16:00 07-02T06:00',
  ],
  [{ until: '2027-07-02T14:00+14:00' }, '- 07-02T00:00'],
  [{ until: '2027-07-02T06:00:00.000-0530', ...berlin }, '- 07-02T11:30'],
])('a freeze with %j covers the period %s', (given, period) => {
  const { fromMs, untilMs } = periodOf(given, nowMs);
  expect(`${iso(fromMs)} ${iso(untilMs)}`).toBe(period);
});

test.each([
  [{ until: '2027-02-28' }, 'has passed'],
  [{ from: '2027-05-02', until: '2027-05-01' }, 'is not after its start'],
  [{ from: '2027-02-30' }, 'is not a date'],
  [{ until: '11/25/2027' }, 'write 2027-11-25'],
  [{ timeZone: 'Berlin' }, 'is unknown'],
  [{ timeZone: 'BST' }, 'use an IANA name'],
  [{ until: '2027-07-02T06:00+14:01' }, 'no time zone has the offset +14:01'],
  [{ until: '9999-12-31' }, 'omit the end'],
])('%j is refused', (given, says) => {
  expect(() => periodOf(given, nowMs)).toThrow(says);
});

test.each([
  ['Europe/London', true],
  ['Etc/GMT+5', true],
  ['EST', true],
  ['ast', false],
  ['NST', false],
  ['SystemV/EST5', false],
])(
  'a new window or schedule accepts the zone %s only if it is an IANA name (%s), and a stored one always does',
  (timeZone, isName) => {
    const policy = { target: 'sqlite:///a', windows: [{ from: '01:00', to: '02:00', timeZone }] };
    const schemas = [policyFileSchema, requestPolicySchema, rolloutPolicySchema];
    expect(schemas.map((one) => one.safeParse(policy).success)).toEqual([isName, isName, true]);
    const spec = () => specOf({ schedule: 's', when: { cron: ['0 3 * * *'] }, timeZone });
    if (isName) expect(spec()).toMatchObject({ timezone: timeZone });
    else expect(spec).toThrow('use an IANA name');
  },
);

/** `c1` shares a process with `c0`, whose labels it lacks. */
async function declare(store: ControlStore, env = 'prod'): Promise<void> {
  const one = (name: string, more: object = {}) => ({
    members: { n1: { host: 'm1', source: `local:///data/${name}`, ...more } },
  });
  const clusters = {
    c0: { labels: { env }, ...one('c0', { process: 'p' }) },
    c1: one('c1', { process: 'p' }),
    c2: { labels: { env: 'test' }, ...one('c2') },
  };
  const text = JSON.stringify({ version: 1, clusters });
  await store.inventories.put(parseInventory(families, text, 'inventory.yaml'), 'ann');
}

onBothDatabases(missing('postgres'), (withStore) => {
  const clientOf = (controlDir: string) =>
    new FreezeClient({ store: locationOf(controlDir), identity: 'ann' });

  test('a freeze is created and lifted once, and both are audited', () =>
    withStore(async (store, controlDir) => {
      const client = clientOf(controlDir);
      const create = () => client.create({ reason: 'a\0b' }, { operationId: 'once' });
      const { freeze, down, warnings } = await create();
      expect([down, warnings]).toEqual([null, [expect.stringContaining('does not answer')]]);
      expect(await client.list()).toEqual([{ ...freeze, by: 'ann', reason: 'a\u{fffd}b' }]);
      expect(await client.lift(freeze.id, { reason: 'over' })).toMatchObject({ fresh: true });
      expect(await client.lift(freeze.id)).toMatchObject({ fresh: false });
      await create();
      expect(await client.list()).toEqual([]);
      await expect(client.lift('other')).rejects.toMatchObject({ code: 'freeze.not-found' });
      const lines = await store.audit.page({ subject: `freeze/${freeze.id}`, limit: 4 });
      expect(new Set(lines.map(({ action }) => action))).toEqual(
        new Set(['freeze.create', 'freeze.lift']),
      );
    }));

  test('a freeze covers what the inventory has now, and whatever shares a process', () =>
    withStore(async (store, controlDir) => {
      const client = clientOf(controlDir);
      await declare(store);
      for (const scope of [{ cluster: 'c9' }, { labels: { env: 'none' } }, { labels: {} }])
        await expect(client.create({ ...scope, reason: 'a sale' })).rejects.toMatchObject({
          code: 'freeze.invalid',
        });
      await expect(client.create({ reason: ' \t' })).rejects.toThrow('reason must not be blank');
      await client.create({ labels: { env: 'prod' }, reason: 'a sale' });
      const snapshot = await store.snapshots.put(manyRollouts(3));
      expect(await freezesOf(store, { snapshot })).toMatchObject([{ positions: [0, 1] }]);
      expect(await freezesOf(store, { clusters: ['c2'] })).toEqual([]);
      expect(await freezesOf(store, { clusters: ['c2', 'c0'] })).toHaveLength(1);
      await declare(store, 'test');
      expect(await freezesOf(store, { snapshot })).toEqual([]);
    }));

  test('a backup has the freezes', () =>
    withStore((old, oldDir) =>
      withStore(async (store) => {
        const given = { from: '2999-01-01', until: '2999-01-02', reason: 'a sale' };
        const { freeze } = await clientOf(oldDir).create(given);
        const file = join(oldDir, 'backup');
        await old.copies.backup(file);
        await store.copies.restore({ file, by: 'ann', reason: '' });
        expect(await store.freezes.open()).toEqual([freeze]);
      }),
    ));
});
