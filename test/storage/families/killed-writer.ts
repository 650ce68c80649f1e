/**
 * A process that applies a seeded sequence of mutations, and prints the number of each once it is
 * acknowledged: for ever, or so many, and then it holds the instance open. The test kills it and
 * computes the same sequence.
 */
import { deepStrictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { entriesOf, snapshotOf } from '../../../storage/testing/conformance-env.ts';
import { seededRandom } from '../../../storage/testing/seeded-random.ts';
import {
  applyToInstance,
  applyToModel,
  emptyModel,
  lastOf,
  type ModelMutation,
  type StateModel,
} from '../../../storage/testing/state-model.ts';

export interface Step {
  readonly mutation: ModelMutation;
  readonly model: StateModel;
}

/** The states after each mutation. */
export function* seededSteps(seed: number): Generator<Step> {
  const random = seededRandom(seed);
  let model = emptyModel;
  for (;;) {
    const mutation = nextMutation(model, random.below(10), BigInt(random.below(6) + 1));
    model = applyToModel(model, mutation);
    yield { mutation, model };
  }
}

export function firstSteps(seed: number, count: number): Step[] {
  const steps: Step[] = [];
  for (const step of seededSteps(seed)) if (steps.push(step) === count) break;
  return steps;
}

function nextMutation(model: StateModel, kind: number, count: bigint): ModelMutation {
  const after = lastOf(model);
  const middle = (model.firstIndex + after) / 2n;
  const term = model.meta.term + 1n;
  if (kind === 0 && after > model.firstIndex) return { truncate: { firstKept: middle } };
  if (kind === 1 && after > model.firstIndex) {
    const entries = { after: middle, list: entriesOf(middle + 1n, middle + count, term) };
    return { truncate: { lastKept: middle }, entries, meta: { term } };
  }
  const present = model.snapshot?.meta.lastIncludedIndex ?? 0n;
  const index = after > present ? after : present;
  if (kind === 2) return { snapshot: snapshotOf(index, `at ${index} in term ${term}`) };
  if (kind === 3) return { reset: after + count };
  return { entries: { after, list: entriesOf(after + 1n, after + count * 10n, term) } };
}

async function run(uris: InstanceUris, seed: number, steps: number): Promise<void> {
  const instance = await defaultFamilies().open(uris, 'create', { files: nodeFileLayer });
  let done = 0;
  for (const { mutation } of seededSteps(seed)) {
    await applyToInstance(instance, mutation);
    done += 1;
    process.stdout.write(`${done}\n`);
    if (done === steps) break;
  }
  // Until it is killed.
  setInterval(() => instance.state(), 60_000);
}

/** Starts the writer and kills it once it has told of `acknowledged` mutations. */
export async function killWriterAfter(
  uris: InstanceUris,
  options: { seed: number; acknowledged: number; steps?: number },
): Promise<number> {
  const { seed, acknowledged, steps = Infinity } = options;
  const script = fileURLToPath(import.meta.url);
  const writer = spawn(process.execPath, [script, JSON.stringify(uris), `${seed}`, `${steps}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited: Promise<unknown[]> = once(writer, 'exit');
  let told = 0;
  for await (const line of createInterface({ input: writer.stdout })) {
    told = Number(line);
    if (told === acknowledged) writer.kill('SIGKILL');
  }
  deepStrictEqual(await exited, [null, 'SIGKILL'], `seed ${seed}`);
  return told;
}

const [, script, uris, seed, steps] = process.argv;
if (script !== undefined && import.meta.url.endsWith(script) && uris !== undefined) {
  const given: InstanceUris = JSON.parse(uris);
  await run(given, Number(seed), Number(steps));
}
