/** Programs that know nothing of the confirmed recovery open what a power loss in it has left. */
import { cpSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import type { Family } from '../../../storage/contracts.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { buildMs } from './cpp-programs.ts';
import { converted, readByCpp, readByFamily } from './rocksdb-readers.ts';
import { StoreDriver } from './store-driver.ts';
import { earlierRelease } from '../../setup/earlier-release.ts';
import { seed } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { inPlace, openedAt, spread } from '../../storage/engines/survivors.ts';
import { TracedDisk } from '../../storage/engines/traced-disk.ts';
import { TracedProcesses } from '../../storage/engines/traced-process.ts';

const scheme = 'rocksdb';

/** The family of 0.10.0, which leaves the recovery to RocksDB. */
async function earlierFamily(): Promise<Family> {
  const module = join(
    await earlierRelease('3cb28c4'),
    '../../dist/storage/families/rocksdb/family.js',
  );
  return ((await import(module)) as { rocksdbFamily: Family }).rocksdbFamily;
}

describe.skipIf(missing('cc') || missing('cpp'))('after a power loss in a recovery', () => {
  test(
    '0.10.0 and the C++ store find every write [FAM-11] [FAM-13] [I1]',
    { timeout: timeLimits.journey + buildMs },
    async () => {
      const [earlier, driver] = [await earlierFamily(), await StoreDriver.start()];
      const processes = new TracedProcesses();
      onTestFinished(() => processes.removeAll());
      const [running, { root }] = [await converted(), processes.freshPlace(scheme)];
      const writes = ['append 1 4 1 3000', 'flush', 'vote 2 a', 'append 5 16 2 3000'];
      for (const words of [`open ${running}`, ...writes]) await driver.ok('database', words);
      cpSync(running, join(root, 'instance'), { recursive: true });
      await driver.ok('database', 'close');
      const [text, state] = [await readByFamily(running), await openedAt(`rocksdb://${running}`)];

      const [disk, traced] = [TracedDisk.holding(root), processes.freshPlace(scheme).root];
      disk.moveTo(traced);
      const { records } = await processes.runOne({
        scheme,
        workload: 'recover',
        seed,
        root: traced,
      });
      const moves = records.flatMap((record, i) =>
        record.kind === 'rename' && dirname(record.to).endsWith('/db') ? [i + 1] : [],
      );
      const places = new Set([...spread(records.length, 20), ...moves]);
      let leftovers = 0;
      for (const [i, record] of records.entries()) {
        disk.play([record]);
        if (!places.has(i + 1)) continue;
        await inPlace(`at place ${i + 1}`, async () => {
          const [one, other] = [processes.freshPlace(scheme), processes.freshPlace(scheme)];
          for (const place of [one, other]) disk.losePower(seed + i, place.root);
          const names = () => readdirSync(join(other.root, 'instance/db'));
          leftovers += Number(names().includes('quorumshift-recovery'));
          const instance = await earlier.open(earlier.expand(one.uri), 'read-write', { files });
          const found = await dumpState(instance);
          await instance.close();
          expect(found).toEqual(state);
          expect(await readByCpp(driver, join(other.root, 'instance'))).toBe(text);
          expect(names()).not.toContain('quorumshift-recovery');
        });
      }
      expect(leftovers).toBeGreaterThan(0);
    },
  );
});
