import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { recordStore } from '../../../activities/agent-context.ts';
import { hasCode } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import {
  isDeleted,
  isDeletionRequested,
  noteDeletionRequest,
} from '../../../host/replicas/deletion-request.ts';
import { EpochFile } from '../../../host/replicas/epoch-file.ts';
import { HostedReplicas } from '../../../host/replicas/hosted-replicas.ts';
import { isRegistered, writeRegistration } from '../../../host/replicas/registration.ts';
import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { everyCrash } from '../../../storage/testing/every-crash.ts';
import { machineContext, replica } from '../../activities/steps/machine-driver.ts';
import { isSampled } from '../../setup/sampling.ts';

test('a deletion request of format 1 holds until the next session [CUT-24]', async () => {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-deletion-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const store = recordStore(machineContext(files, { root }), { replica });
  const { directory } = store;
  await mkdir(directory.root, { recursive: true });
  const epoch = await EpochFile.open(files, directory.epoch);
  await epoch.raise('');
  await epoch.raise('node-1');
  const golden = await readFile('test/golden/deletion-request-1.txt');

  await writeFile(directory.deletionRequest, golden);
  expect(await isDeletionRequested(store)).toBe(true);
  await rm(directory.deletionRequest);
  await noteDeletionRequest(store);
  expect(await readFile(directory.deletionRequest)).toEqual(golden);
  await epoch.raise('node-1');
  expect(await isDeletionRequested(store)).toBe(false);
});

test('a crash inside "replica delete" keeps the request, and the command completes it [CUT-24]', async () => {
  const families = defaultFamilies();
  const [name, uris] = [replicaText(replica), families.expand('local:///data/a')];
  const deletion = { by: 'test', reason: 'its group is gone', isOperator: true };
  const policy = { onFailure: 'detach', limitMs: null } as const;
  const optionsOn = (disk: FileLayer) => ({
    files: disk,
    families,
    stateDir: '/state',
    replica,
    uris,
    create: false,
    policy,
    fullValidationEverySeconds: 0,
    by: 'test',
    log: () => {},
  });
  const startHost = async (disk: FileLayer): Promise<HostedReplicas> => {
    const one = { replica, options: () => optionsOn(disk) };
    const replicas = (await isRegistered(optionsOn(disk), replica)) ? [one] : [];
    return HostedReplicas.open({ ...optionsOn(disk), replicas, hostedOf: () => one });
  };
  await everyCrash({
    seed: 1,
    tries: (k) => isSampled(k, { oneIn: 4 }),
    prepare: async (disk) => {
      const served = await ServedReplica.start({ ...optionsOn(disk), create: true });
      await served.mirror.begin(families.expand('local:///data/b'));
      await served.mirror.bootstrap();
      await served.close();
      await writeRegistration(optionsOn(disk), { replica, uris: () => uris, create: false });
      await noteDeletionRequest(served.store);
      return startHost(disk);
    },
    run: async (_, host) => void (await host.delete(name, deletion)),
    check: async (disk) => {
      const host = await startHost(disk);
      const store = host.storeOf(replica);
      expect(await isDeleted(store)).toBe(true);
      await host.delete(name, deletion).catch((error: unknown) => {
        if (!hasCode(error, 'session.unknown-replica')) throw error;
      });
      expect([await isDeleted(store), await isDeletionRequested(store)]).toEqual([true, false]);
      expect(disk.dump()).not.toContain('log_meta');
    },
  });
});
