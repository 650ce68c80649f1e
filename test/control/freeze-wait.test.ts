/** How long a new freeze takes to be in effect, by the runs that the store has [OPS-21]. */
import { expect, test } from 'vitest';

import { untilFrozen } from '../../cli/watch/until-frozen.ts';
import { FreezeClient } from '../../client/freezes/freeze-client.ts';
import { freezeWait } from '../../client/freezes/freeze-wait.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { freezeTakesEffectMs, type Freeze } from '../../core/migration/freezes.ts';
import { missing } from '../setup/toolchain.ts';
import { locationOf, onBothDatabases } from './open-store.ts';

async function write(store: ControlStore, subject: string, ...actions: string[]): Promise<void> {
  if (!subject.startsWith('replica/'))
    await store.runs.put({ subject, id: 'r1', version: 1, run: null });
  for (const action of actions) {
    const id = `${subject}/r1/${crypto.randomUUID()}`;
    await store.audit.append({ id, by: 'ann', action, subject, reason: '', digests: [] });
  }
}

async function waitOf(store: ControlStore, more: Partial<Freeze> = {}, isNew = true) {
  const scope = { cluster: null, labels: null, fromMs: null, untilMs: null };
  const freeze = { id: 'f', by: 'ann', reason: 'a sale', createdMs: 1, ...scope, ...more };
  return (await freezeWait({ store, client: null }, [freeze], () => isNew)).waitMs;
}

onBothDatabases(missing('postgres'), (withStore) => {
  test.each(['cluster/kv', 'replica/kv/n1'])(
    'creating a freeze waits only while a run of %s is open and the freeze covers it',
    (subject) =>
      withStore(async (store) => {
        expect(await waitOf(store)).toBe(0);
        await write(store, subject, 'start');
        expect(await waitOf(store)).toBe(freezeTakesEffectMs);
        expect(await waitOf(store, { cluster: 'kv' })).toBe(freezeTakesEffectMs);
        expect(await waitOf(store, { cluster: 'other' })).toBe(0);
        await write(store, subject, 'end');
        expect(await waitOf(store)).toBe(0);
        await write(store, subject, 'start');
        expect(await waitOf(store)).toBe(freezeTakesEffectMs);
      }),
  );

  test('without Temporal, a freeze waits for the members of an abandoned rollout', () =>
    withStore(async (store) => {
      await write(store, 'cluster/kv', 'start', 'abandon', 'end');
      expect(await waitOf(store)).toBe(freezeTakesEffectMs);
    }));

  test('only a new freeze that begins soon needs a wait, even if its request is a repeat', () =>
    withStore(async (store) => {
      await write(store, 'cluster/kv', 'start');
      const nowMs = await store.freezes.now();
      expect(await waitOf(store, {}, false)).toBe(0);
      expect(await waitOf(store, { fromMs: nowMs + 3_600_000 })).toBe(0);
      expect(await waitOf(store, { fromMs: nowMs + 1_000 })).toBe(freezeTakesEffectMs);
      expect(await waitOf(store, { createdMs: nowMs }, false)).toBeGreaterThan(0);
    }));

  test('waiting for a freeze to take effect fails if somebody lifts the freeze meanwhile', () =>
    withStore(async (_store, controlDir) => {
      const client = new FreezeClient({ store: locationOf(controlDir) });
      const { freeze } = await client.create({ reason: 'a sale' });
      const wait = () => untilFrozen(client, { ids: [freeze.id], waitMs: 1 }, { output: 'json' });
      await wait();
      await client.lift(freeze.id);
      await expect(wait()).rejects.toMatchObject({ code: 'freeze.ended' });
    }));
});
