/** Freezes in the control store: what they cover, and their backup [OPS-21]. */
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { FreezeClient } from '../../client/freezes/freeze-client.ts';
import { specOf } from '../../client/temporal/schedule-spec.ts';
import { freezesOf } from '../../control/freezes/freeze-coverage.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { policyFileSchema, requestPolicySchema } from '../../schemas/policy-file.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { missing } from '../setup/toolchain.ts';
import { families, locationOf, manyRollouts, onBothDatabases } from './open-store.ts';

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
