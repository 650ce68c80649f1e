import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { recordStore } from '../../../activities/agent-context.ts';
import {
  isDeletionRequested,
  noteDeletionRequest,
} from '../../../host/replicas/deletion-request.ts';
import { EpochFile } from '../../../host/replicas/epoch-file.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { machineContext, replica } from '../../activities/steps/machine-driver.ts';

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
