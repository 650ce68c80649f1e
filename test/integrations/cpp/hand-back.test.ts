import { mkdir, rm, writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, test } from 'vitest';

import { ownerAfterwards } from '../../../activities/preflight/owner-afterwards.ts';
import { rocksdbFamily } from '../../../storage/families/rocksdb/family.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace } from '../../host/support/host-process.ts';
import { readEntries } from '../../host/support/host-session.ts';
import { Operator, started } from '../../host/support/hosts-of-a-test.ts';
import { mortalHost } from '../../host/support/killable-host.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import { repeatedly } from './repeatedly.ts';
import { StoreDriver } from './store-driver.ts';

const patience = { timeout: timeLimits.wait };

async function machine() {
  const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
  const { directory, socket } = place;
  const operator = new Operator(place);
  const start = async (kind = 'open-capable-node') => {
    const driver = await StoreDriver.start();
    const found = await driver.ok(
      kind,
      'n',
      socket,
      'kv/n1',
      `local://${directory}/data/n1`,
      `${directory}/n1`,
    );
    const append = (index: number) => driver.ok('append-to-node n', index);
    const isWith = (owner: string) =>
      expect.poll(() => driver.ok('node n'), patience).toMatch(owner);
    return { driver, found, append, isWith };
  };
  const mirror = (name = 'mirror') => operator.mirror(`rocksdb://${directory}/data/${name}`);
  const migrate = async () => {
    await mirror('moved');
    await operator.prove();
    await operator.cutOver();
    await operator.finalize();
  };
  const show = () => operator.ask((admin) => admin.show('kv/n1'));
  return { place, operator, start, mirror, migrate, show };
}

describe.skipIf(missing('cpp'))(
  'a running process [CUT-10] [I1]',
  { timeout: timeLimits.journey },
  () => {
    beforeAll(() => cppPrograms(), buildMs);

    test('takes local and rocksdb back, then needs no storage host, and is served again without RocksDB [FAM-13]', async () => {
      const { place, operator, start, mirror, migrate, show } = await machine();
      const host = await started(place);
      const planned = async () => JSON.stringify(ownerAfterwards(await show(), rocksdbFamily));
      const plain = await start('open-node');
      await expect.poll(planned, patience).toMatch(/"warning":"its process cannot open rocksdb/);
      await expect(operator.release()).rejects.toThrow('kv/n1 is in use');
      await plain.driver.end();

      const first = await start('open-threaded-node');
      await expect.poll(planned, patience).toMatch('itself without a restart');
      const stop = repeatedly((last) => first.append(last + 1));
      await mirror();
      await first.isWith('host');
      await operator.drop();
      await first.isWith('process');
      await migrate();
      await first.isWith('process');
      await host.end('SIGKILL');
      const last = (await stop()) + 1;
      await first.driver.kill();
      const alone = await start();
      await alone.append(last);
      await alone.driver.kill();

      const { client } = await started(place);
      const served = await start('open-node');
      expect(served.found).toBe(`host ${last}`);
      expect(await readEntries(client, 'n1', { first: 1n, last: BigInt(last) })).toEqual(
        entriesOf(1n, BigInt(last)),
      );
      await served.driver.kill();
      expect((await start()).found).toBe(`process ${last}`);
    });

    test('is served again if the storage cannot be given or opened, and retries', async () => {
      const { place, operator, start, mirror, migrate, show } = await machine();
      await started(place);
      const node = await start();
      const obstacle = async () => (await show()).process?.obstacle;
      await mirror();
      const blocked = `${place.directory}/state/replicas/kv/n1/holder.tmp`;
      await mkdir(blocked);
      await operator.drop();
      await expect.poll(obstacle, patience).toMatch('holder.tmp');
      await node.append(1);
      await rm(blocked, { recursive: true });
      await node.isWith('process 1');

      await writeFile(`${place.directory}/n1.broken`, '');
      await migrate();
      await expect.poll(obstacle, patience).toMatch('it is broken');
      await node.append(2);
      await node.isWith('host 2');
      await rm(`${place.directory}/n1.broken`);
      await node.isWith('process 2');
    });

    test('loses no append if the storage host is killed during the hand-back', async () => {
      const { place, operator, start, mirror, migrate } = await machine();
      const first = await started(place);
      const node = await start();
      const stop = repeatedly((last) => node.append(last + 1));
      await migrate();
      await node.isWith('process');
      await mirror();
      await first.end('SIGKILL');
      const mortal = await mortalHost(place, 'holder');
      // The storage host may be killed before it responds.
      await Promise.allSettled([operator.drop(), mortal.killed]);
      const { client } = await started(place);
      await node.isWith('process');
      const last = BigInt(await stop());
      await mirror();
      expect(await readEntries(client, 'n1', { first: 1n, last })).toEqual(entriesOf(1n, last));
    });
  },
);
