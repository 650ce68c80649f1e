/** A snapshot that is replaced at its index passes through `temp`, which the next one needs. */
import { expect, test } from 'vitest';

import { localFamily } from '../../../../storage/families/local/family.ts';
import { snapshotOf } from '../../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../../storage/testing/crash-file-layer.ts';
import { dumpSnapshot } from '../../../../storage/testing/state-dump.ts';
import { applyToInstance, prepareSnapshot } from '../../../../storage/testing/state-model.ts';

test.each(['closes', 'reads'])(
  'a reader that %s at any moment of the replacement neither fails nor disturbs it [LOG-7]',
  async (action) => {
    // The files are in memory, so counting microtasks reaches every order of events.
    for (let delay = 0, isPast = false; !isPast; delay += 1) {
      const files = new CrashFileLayer();
      const uris = localFamily.expand('local:///a');
      const instance = await localFamily.open(uris, 'create', { files });
      const latest = async () => (await instance.snapshots.latest()) ?? expect.unreachable();
      await applyToInstance(instance, { snapshot: snapshotOf(4n, 'old') });
      const old = await dumpSnapshot(await latest());
      const reader = await latest();
      const snapshot = await prepareSnapshot(instance, snapshotOf(4n, 'new'));
      const writing = { isDone: false };
      const written = instance.apply({ snapshot }).finally(() => (writing.isDone = true));
      for (let turn = 0; turn < delay; turn += 1) await Promise.resolve();
      isPast = writing.isDone;
      const acted = action === 'reads' ? dumpSnapshot(reader) : reader.close().then(() => old);
      const [found] = await Promise.all([acted, written]);
      expect(found).toEqual(old);
      expect(await files.list('/a/snapshot')).toEqual(['snapshot_00000000000000000004']);
      await instance.close();
    }
  },
);
