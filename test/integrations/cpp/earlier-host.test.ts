import { describe, expect, onTestFinished, test } from 'vitest';

import { makeHostPlace, startHost } from '../../host/support/host-process.ts';
import { started } from '../../host/support/hosts-of-a-test.ts';
import { earlierRelease } from '../../setup/earlier-release.ts';
import { isLong } from '../../setup/long.ts';
import { missing } from '../../setup/toolchain.ts';
import { cppPrograms } from './cpp-programs.ts';
import { StoreDriver } from './store-driver.ts';

/** Both may have to be built first. */
const buildsMs = 900_000;

describe.skipIf(missing('cpp'))('a storage host of an earlier release', () => {
  test.runIf(isLong)(
    'serves a store of the C++ client, and no call fails during its upgrade',
    async () => {
      await cppPrograms();
      const place = await makeHostPlace({ n1: 'rocksdb' });
      const command = [await earlierRelease('d4c7126'), 'host', '--config', place.config];
      const earlier = await startHost(place, { command });
      onTestFinished(() => earlier.end('SIGKILL'));
      const driver = await StoreDriver.start();
      const options = { socket: place.socket, member: 'n1', recentBytes: 0 };
      expect(await driver.open('s', { ...options, uri: 'local:///ignored' })).toBe('ok');
      await driver.ok('vote', 's', 2);
      expect(await driver.append('s', [1, 300])).toBe('ok');
      await driver.ok('append', 's', 301, 301, 2, 0, 3);
      expect(await driver.open('s', options)).toBe('ok');
      expect(await driver.ok('entry', 's', 150)).toBe('150:1:2:usual');
      expect(await driver.ok('configurations', 's')).toBe('301:2:3:usual');
      expect(await driver.ok('term', 's', 301)).toBe('2');
      const refused = await driver.ask('delete', place.socket, 'kv/n1', 'test');
      expect(refused).toMatch(/^client.host-version: /);
      await earlier.end('SIGKILL');
      const waiting = driver.append('s', [302, 303], { term: 2 });
      await started(place);
      expect(await waiting).toBe('ok');
    },
    buildsMs,
  );
});
