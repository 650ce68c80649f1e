import { setImmediate } from 'node:timers/promises';

import { expect, test } from 'vitest';

import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { entriesOf, snapshotOf } from '../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { seededRandom } from '../../../storage/testing/seeded-random.ts';
import { seed } from '../../setup/sampling.ts';
import { slowFiles } from '../../storage/replication/slow-files.ts';

test('dual write begins although the node takes a snapshot during every round [DUAL-3]', async () => {
  const families = defaultFamilies();
  const served = await ServedReplica.start({
    files: slowFiles(new CrashFileLayer(seed), seededRandom(seed), { reads: true }),
    families,
    stateDir: '/state',
    replica: { cluster: 'kv', member: 'n1' },
    uris: families.expand('local:///data/a'),
    create: true,
    policy: { onFailure: 'fail', limitMs: null },
    fullValidationEverySeconds: 86_400,
    by: 'test',
    log: () => {},
  });
  const { epoch } = await served.open({ opener: '', resumes: 0n });
  const step = async (index: bigint) => {
    const batches = [batchOf(entriesOf(index, index))];
    await served.apply(epoch, { entries: { after: index - 1n, batches } });
    const writer = await served.beginSnapshot(epoch, snapshotOf(index, 'small').meta);
    for (const path of 'abcdefgh') await writer.file({ path, userMeta: null }, [Buffer.alloc(128)]);
    await served.apply(epoch, { snapshot: await writer.prepare() });
    await setImmediate();
  };
  await step(1n);
  await served.mirror.begin(families.expand('local:///data/b'));
  const ended = new AbortController();
  const node = async () => {
    for (let index = 2n; !ended.signal.aborted; index += 1n) await step(index);
  };
  await Promise.all([node(), served.mirror.bootstrap().finally(() => ended.abort())]);
  const { proof } = await served.mirror.prove();
  expect(BigInt(proof.cut.lastIndex)).toBe((await served.state()).state.lastIndex);
  await served.close();
});
