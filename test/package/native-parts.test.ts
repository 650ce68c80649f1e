/**
 * Every native module of the product, on the Node that runs this: `scripts/node-versions.mjs` runs
 * it on each version that is supported.
 */
import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, test } from 'vitest';

import type { InstanceUris } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { copyState } from '../../storage/image/copy-state.ts';
import { dumpState } from '../../storage/testing/state-dump.ts';
import { dumpModel } from '../../storage/testing/state-model.ts';
import { firstSteps, killWriterAfter } from '../storage/families/killed-writer.ts';

const families = defaultFamilies();
const context = { files: nodeFileLayer };
const seed = 7;
const steps = 40;
let root = '';

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-native-'));
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

const places: readonly { readonly name: string; readonly uris: () => InstanceUris }[] = [
  { name: 'rocksdb', uris: () => families.expand(`rocksdb://${root}/rocksdb`) },
  { name: 'sqlite', uris: () => families.expand(`sqlite://${root}/sqlite`) },
  { name: 'local', uris: () => families.expand(`local://${root}/local`) },
  {
    name: 'local with its metadata in LevelDB',
    uris: () => ({
      log: `local://${root}/group/log`,
      meta: `local-merged://${root}/merged`,
      snapshot: `local://${root}/group/snapshot`,
      groupId: 'group_0',
    }),
  },
];

describe(`Node ${process.version}`, () => {
  test.each(places)(
    '$name: written, killed, opened again, and copied with checksums and compression',
    async ({ uris }) => {
      const at = uris();
      strictEqual(await killWriterAfter(at, { seed, acknowledged: steps, steps }), steps);
      const model = firstSteps(seed, steps).at(-1)?.model;
      if (model === undefined) throw new Error('a life has steps');
      const instance = await families.open(at, 'read-write', context);
      deepStrictEqual(await dumpState(instance), dumpModel(model));
      const copy = families.expand(`rocksdb://${root}/copy-${at.meta.length}-${at.log.length}`);
      const staging = await families.stage(copy, context);
      await copyState(instance, staging, {});
      await staging.publish();
      await staging.close();
      const copied = await families.open(copy, 'read-only', context);
      strictEqual((await digestInstance(copied)).root, (await digestInstance(instance)).root);
      await copied.close();
      await instance.close();
    },
  );
});
