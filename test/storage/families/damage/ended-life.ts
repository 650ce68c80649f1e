/**
 * A process that creates an instance, applies the mutations of a seed to it, and ends: in order, or
 * killed right after the last acknowledgement. Arguments: URI, seed, size of the large mutation,
 * how it ends.
 */
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../../storage/files/node-file-layer.ts';
import { appendOf, voteB } from '../../../../storage/testing/conformance-env.ts';
import {
  applyToInstance,
  lastOf,
  type ModelMutation,
  type StateModel,
} from '../../../../storage/testing/state-model.ts';
import { lifeModels, lifeMutations } from '../../engines/workloads.ts';

export type LifeEnd = 'stopped' | 'killed';

/** Mutations before it is closed and opened again. */
const stepsBeforeReopen = 8;

/** A life of every kind of mutation, with small appends and a vote after it. */
export function damagedLife(seed: number, largeBytes: number): ModelMutation[] {
  const life = lifeMutations(seed, largeBytes);
  const model = finalModel(life);
  const { term } = model.meta;
  return [
    ...life,
    appendOf(lastOf(model), 3),
    { meta: { term: term + 1n } },
    { meta: { votedFor: voteB } },
    appendOf(lastOf(model) + 3n, 2),
  ];
}

export function finalModel(mutations: readonly ModelMutation[]): StateModel {
  const model = lifeModels(mutations).at(-1);
  if (model === undefined) throw new Error('a life has a first state');
  return model;
}

async function run(uri: string, mutations: readonly ModelMutation[], end: string): Promise<void> {
  const families = defaultFamilies();
  const uris = families.expand(uri);
  const context = { files: nodeFileLayer };
  let instance = await families.open(uris, 'create', context);
  for (const [i, mutation] of mutations.entries()) {
    if (i === stepsBeforeReopen) {
      await instance.close();
      instance = await families.open(uris, 'read-write', context);
    }
    await applyToInstance(instance, mutation);
  }
  if (end === 'stopped') await instance.close();
  process.kill(process.pid, 'SIGKILL');
}

const [, script, uri, seed, largeBytes, end] = process.argv;
if (script !== undefined && import.meta.url.endsWith(script) && uri && end) {
  await run(uri, damagedLife(Number(seed), Number(largeBytes)), end);
}
