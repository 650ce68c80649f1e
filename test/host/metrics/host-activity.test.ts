import { fstatSync } from 'node:fs';

import { expect, test } from 'vitest';

import { HostActivity } from '../../../host/metrics/host-activity.ts';
import { LateSyncs } from '../../../host/replicas/deferred-syncs.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';

test("a file that is opened through the host's layers keeps its descriptor", async () => {
  const activity = new HostActivity({ mostSnapshotStreams: 1 });
  activity.stop();
  const { layer } = new LateSyncs(activity.counting(nodeFileLayer));
  const file = await layer.open('package.json', 'read');
  expect(fstatSync(file.descriptor ?? -1).size).toBe(await file.size());
  await file.close();
});
