/** What the databases in test/golden/databases/ went through: each way in which one ends. */
import type { Family, Instance, InstanceUris } from '../../../storage/contracts.ts';
import type { LogEntry } from '../../../storage/entry-batch.ts';
import { memoryFamily } from '../../../storage/families/memory/family.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../storage/image/copy-state.ts';
import { snapshotOf, voteA } from '../../../storage/testing/conformance-env.ts';
import { wholeTreeOf } from '../../../storage/testing/conformance-trees.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { firstSteps } from './killed-writer.ts';

export const goldenLives = ['closed', 'killed', 'tables', 'import', 'large', 'tree'] as const;
export type GoldenLife = (typeof goldenLives)[number];

const context = { files: nodeFileLayer };
const payloadBytes = 32 * 1024;
/** Of an entry that engines store in pieces. */
const largeBytes = 9 * 1024 * 1024;

/** Entries that any compression makes small, so that the files kept are small too. */
function wordy(from: bigint, count: number, bytes = payloadBytes): LogEntry[] {
  return Array.from({ length: count }, (_, i) => {
    const index = from + BigInt(i);
    return { index, term: 3n, type: 2, payload: Buffer.alloc(bytes, `entry ${index}; `) };
  });
}

async function append(instance: Instance, count: number, bytes = payloadBytes): Promise<void> {
  const after = instance.state().lastIndex;
  await applyToInstance(instance, { entries: { after, list: wordy(after + 1n, count, bytes) } });
}

/** Small mutations of every kind. */
async function liveShortly(instance: Instance): Promise<void> {
  for (const { mutation } of firstSteps(42, 60)) await applyToInstance(instance, mutation);
}

/** Where an import stops half way: it is killed at this entry, after several checkpoints. */
const importedEntries = 400;
const checkpointBytes = 2 * 1024 * 1024;

let sources = 0;

/** The state that an import brings. */
export async function importedState(): Promise<Instance> {
  const uris = memoryFamily.expand(`memory://golden-import-${++sources}`);
  const source = await memoryFamily.open(uris, 'create', context);
  await append(source, importedEntries);
  await applyToInstance(source, { snapshot: snapshotOf(30n, 'thirty') });
  await applyToInstance(source, { truncate: { firstKept: 20n }, meta: { term: 9n } });
  return source;
}

/** Imports it, or goes on where an import has stopped; `stop` is called with each checkpoint. */
export async function importIt(
  { family, uris }: { family: Family; uris: InstanceUris },
  stop: () => void = () => {},
): Promise<void> {
  const staging = await family.stage(uris, context);
  const checkpoint = staging.checkpoint.bind(staging);
  let checkpoints = 0;
  staging.checkpoint = async (progress) => {
    await checkpoint(progress);
    checkpoints += 1;
    if (checkpoints === 3) stop();
  };
  const source = await importedState();
  await copyState(source, staging, { checkpointBytes });
  await staging.publish();
  await staging.close();
  await source.close();
}

/** One large entry comes with an import, another by an append. */
async function liveWithLarge({ family, uris }: { family: Family; uris: InstanceUris }) {
  const source = await importedState();
  await append(source, 1, largeBytes);
  const staging = await family.stage(uris, context);
  await copyState(source, staging);
  await staging.publish();
  await source.close();
  const instance = await family.open(uris, 'read-write', context);
  await append(instance, 2);
  await append(instance, 1, largeBytes);
  await append(instance, 2);
  await instance.close();
}

/** Lives it; one that is to be killed calls `kill`, which does not return. */
export async function liveGolden(
  life: GoldenLife,
  place: { family: Family; uris: InstanceUris },
  kill: () => void,
): Promise<void> {
  if (life === 'import') return importIt(place, kill);
  if (life === 'large') return liveWithLarge(place);
  const { family, uris } = place;
  let instance = await family.open(uris, 'create', context);
  await liveShortly(instance);
  if (life === 'tables') {
    for (let round = 0; round < 4; round += 1) {
      for (let i = 0; i < 10; i += 1) await append(instance, 16);
      const { lastIndex } = instance.state();
      await applyToInstance(instance, { truncate: { lastKept: lastIndex - 5n } });
      await applyToInstance(instance, { truncate: { firstKept: lastIndex - 100n } });
      await instance.close();
      instance = await family.open(uris, 'read-write', context);
    }
  }
  if (life === 'tree') {
    const index = (instance.state().snapshot?.lastIncludedIndex ?? 0n) + 1n;
    await applyToInstance(instance, { snapshot: wholeTreeOf(index, 'golden') });
  }
  // Nearly all that is logged before a table is written (8 MiB).
  if (life === 'killed') for (let i = 0; i < 14; i += 1) await append(instance, 16);
  const { term } = instance.state().meta;
  await applyToInstance(instance, { meta: { term: term + 1n, votedFor: voteA } });
  if (life === 'killed') kill();
  await instance.close();
}
