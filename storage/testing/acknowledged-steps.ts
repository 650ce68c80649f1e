/** Each kind of change that a family acknowledges as durable, and what must be found after it. */
import { deepStrictEqual } from 'node:assert/strict';
import { join } from 'node:path';

import type { Family, Instance, InstanceUris, OpenContext } from '../contracts.ts';
import { voteFileName } from '../engines/vote-file.ts';
import { batchOf } from '../entry-batch.ts';
import { appendOf, entriesOf, snapshotOf, voteA, voteB } from './conformance-env.ts';
import { dumpState } from './state-dump.ts';
import {
  applyToInstance,
  applyToModel,
  dumpModel,
  emptyModel,
  prepareSnapshot,
  type ModelMutation,
} from './state-model.ts';

export interface StepPlace {
  readonly family: Family;
  readonly uris: InstanceUris;
  readonly context: OpenContext;
}

interface AcknowledgedStep {
  readonly name: string;
  /** Begins with nothing, resolves with the acknowledgement, and closes nothing. */
  perform(place: StepPlace): Promise<unknown>;
  /** Runs in another process, and rejects if something is lost. */
  verify(place: StepPlace): Promise<void>;
}

/** Each mutation follows those before it. */
const life: readonly (readonly [name: string, mutation: ModelMutation])[] = [
  ['an append', appendOf(0n, 20)],
  ['a new term', { meta: { term: 2n } }],
  ['a vote', { meta: { votedFor: voteA } }],
  ['other metadata', { meta: { auxiliary: new Map([['key', Buffer.from('value')]]) } }],
  ['a truncation of the end', { truncate: { lastKept: 15n } }],
  ['a vote with entries', { ...appendOf(15n, 5, 3n), meta: { term: 3n, votedFor: voteB } }],
  ['a snapshot', { snapshot: snapshotOf(10n, 'first') }],
  ['a truncation of the beginning', { truncate: { firstKept: 8n } }],
  ['a reset', { reset: 11n }],
];

const progress = { firstIndex: 1n, lastIndex: 20n, note: {} };

export const acknowledgedSteps: readonly AcknowledgedStep[] = [
  mutationStep('the creation', []),
  ...life.map(([name], i) =>
    mutationStep(
      name,
      life.slice(0, i + 1).map(([, mutation]) => mutation),
    ),
  ),
  {
    name: 'a prepared snapshot',
    perform: async (place) => prepareSnapshot(await created(place, []), snapshotOf(5n, 'a'), 'tag'),
    verify: (place) =>
      reopened(place, async ({ snapshots }) => {
        const tags = (await snapshots.found()).map(({ tag }) => tag);
        deepStrictEqual(tags, ['tag']);
      }),
  },
  {
    name: 'a checkpoint of an import',
    perform: async (place) => (await staged(place)).checkpoint(progress),
    verify: async (place) => {
      const staging = await place.family.stage(place.uris, place.context);
      try {
        deepStrictEqual(staging.progress, progress);
        await staging.publish();
      } finally {
        await staging.close();
      }
      await requireState(place, [appendOf(0n, 20)]);
    },
  },
  {
    name: 'the end of an import',
    perform: async (place) => (await staged(place)).publish(),
    verify: (place) => requireState(place, [appendOf(0n, 20)]),
  },
];

/** A new instance after these mutations, still open. */
export async function created(
  { family, uris, context }: StepPlace,
  mutations: readonly ModelMutation[],
): Promise<Instance> {
  const instance = await family.open(uris, 'create', context);
  for (const mutation of mutations) await applyToInstance(instance, mutation);
  return instance;
}

function mutationStep(name: string, mutations: readonly ModelMutation[]): AcknowledgedStep {
  return {
    name,
    perform: (place) => created(place, mutations),
    verify: async (place) => {
      await removeSecondVote(place);
      await requireState(place, mutations);
    },
  };
}

/** `engineFamily` keeps a copy of the vote, which would hide that its store writes votes late. */
async function removeSecondVote({ family, uris, context }: StepPlace): Promise<void> {
  for (const { path } of family.places(uris)) {
    const file = join(path, 'db', voteFileName);
    if ((await context.files.stat(file)) !== null) await context.files.removeFile(file);
  }
}

async function staged({ family, uris, context }: StepPlace) {
  const staging = await family.stage(uris, context);
  await staging.begin(1n);
  await staging.setMeta(emptyModel.meta);
  await staging.append(batchOf(entriesOf(1n, 20n)));
  return staging;
}

function requireState(place: StepPlace, mutations: readonly ModelMutation[]): Promise<void> {
  const expected = dumpModel(mutations.reduce(applyToModel, emptyModel));
  return reopened(place, async (instance) => deepStrictEqual(await dumpState(instance), expected));
}

async function reopened(
  { family, uris, context }: StepPlace,
  check: (instance: Instance) => Promise<void>,
): Promise<void> {
  const instance = await family.open(uris, 'read-write', context);
  try {
    await check(instance);
  } finally {
    await instance.close();
  }
}
