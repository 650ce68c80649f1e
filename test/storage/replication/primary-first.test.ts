/**
 * The mirror never has a newer snapshot or a shorter log than the primary. Otherwise recovery could
 * not bring the primary's entries back to it after a crash.
 */
import { setImmediate } from 'node:timers/promises';

import { expect, test } from 'vitest';

import type { Instance, Mutation } from '../../../storage/contracts.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { entriesOf, snapshotOf } from '../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { openPairAt } from '../../../storage/testing/pair-family.ts';
import { StandingFiles } from './hanging-files.ts';

const local = createLocalFamily({ maxSegmentBytes: 400 });

/** The simulated disk needs far fewer turns of the event loop for one mutation. */
const turns = 500;

async function snapshotAt(instance: Instance, index: bigint): Promise<Mutation> {
  const writer = await instance.snapshots.begin(snapshotOf(index, 'state').meta);
  await writer.file({ path: 'state.bin', userMeta: null }, [Buffer.from('state')]);
  return { snapshot: await writer.prepare() };
}

function beginningOf(side: Instance | null) {
  const { firstIndex, snapshot } = side?.state() ?? {};
  return [snapshot?.lastIncludedIndex, firstIndex];
}

test.each([
  ['a snapshot', (instance: Instance) => snapshotAt(instance, 8n), [8n, 1n]],
  ['a shorter log', async () => ({ truncate: { firstKept: 4n } }), [5n, 4n]],
] as const)('%s reaches the mirror only after the primary [DUAL-7]', async (name, make, after) => {
  const disk = new CrashFileLayer(1);
  const standing = new StandingFiles(disk);
  const { instance, engine } = await openPairAt(
    {
      primary: local,
      mirror: local,
      directory: () => `/${name.replaceAll(' ', '-')}`,
      filesOf: (side, files) => (side === 'primary' ? standing.layer : files),
    },
    { log: 'pair:', meta: 'pair:', snapshot: 'pair:' },
    { mode: 'create', context: { files: disk } },
  );
  await instance.apply({ entries: { after: 0n, batches: [batchOf(entriesOf(1n, 10n))] } });
  await instance.apply(await snapshotAt(instance, 5n));
  const mutation = await make(instance);

  standing.stand(/./);
  const applied = instance.apply(mutation);
  await standing.arrived();
  for (let turn = 0; turn < turns; turn += 1) await setImmediate();
  expect(beginningOf(engine.mirror)).toEqual([5n, 1n]);
  standing.goOn();
  await applied;
  expect([engine.primary, engine.mirror].map(beginningOf)).toEqual([after, after]);
  await instance.close();
});
