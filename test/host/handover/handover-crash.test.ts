import { expect, test } from 'vitest';

import { assert, hasCode } from '../../../core/errors.ts';
import { giveToProcess, type Hands } from '../../../host/handover/handover.ts';
import { prepareTaking } from '../../../host/replicas/replica-record.ts';
import type { ServedReplicaOptions } from '../../../host/replicas/served-replica-options.ts';
import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import { readHolder, writeHolder } from '../../../storage/binding/record/holder-file.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { makeDirectories } from '../../../storage/files/durable-files.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import type { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { everyCrash } from '../../../storage/testing/every-crash.ts';
import { seed } from '../../setup/sampling.ts';

const families = new FamilyRegistry([createLocalFamily({ maxSegmentBytes: 400 })]);
const replica = { cluster: 'kv', member: 'n1' };
const uris = families.expand('local:///data/a');
const written = 9n;

function handsOn(files: CrashFileLayer): Hands {
  const store = new RecordStore({ files, stateDir: '/state', replica, now: () => new Date(0) });
  return { store, families, by: 'test' };
}

function optionsOn(files: CrashFileLayer): ServedReplicaOptions {
  const policy = { onFailure: 'fail', limitMs: null } as const;
  const given = { files, families, stateDir: '/state', replica, uris, create: false, policy };
  return { ...given, fullValidationEverySeconds: 86_400, by: 'test', log: () => {} };
}

/** Returns the last index that a Raft process finds when it opens its storage itself. */
async function lastIndexOfProcess(files: CrashFileLayer): Promise<bigint> {
  const instance = await families.open(uris, 'read-write', { files });
  const { lastIndex } = instance.state();
  await instance.close();
  return lastIndex;
}

/** Creates a replica that its Raft process owns and has closed. */
async function withProcess(files: CrashFileLayer): Promise<void> {
  const instance = await families.open(uris, 'create', { files });
  const entries = { after: 0n, batches: [batchOf(entriesOf(1n, written))] };
  await instance.apply({ meta: { term: 1n }, entries });
  await instance.close();
  const { directory } = handsOn(files).store;
  await makeDirectories(files, directory.root);
  await writeHolder(files, directory.holder, { by: 'process', uris });
}

test(`a change of hands, there and back, stopped at every operation: exactly one has the replica, with everything (seed ${seed}) [I1] [CUT-7] [CUT-10]`, async () => {
  const ends = new Set<string>();
  const operations = await everyCrash({
    seed,
    prepare: withProcess,
    run: async (files) => {
      await prepareTaking(optionsOn(files));
      const served = await ServedReplica.start({ ...optionsOn(files), takes: true });
      await served.close(async () => void (await giveToProcess(handsOn(files))));
    },
    check: async (files) => {
      const hands = handsOn(files);
      const holder = await readHolder(files, hands.store.directory.holder);
      assert(holder !== null, 'somebody has it');
      ends.add(holder.by);
      if (holder.by === 'host') {
        const served = await ServedReplica.start(optionsOn(files));
        expect((await served.state()).state.lastIndex).toBe(written);
        // A program that knows nothing of the host starts on nothing.
        const plain = await lastIndexOfProcess(files).catch((error: unknown) => error);
        expect(hasCode(plain, 'instance.fenced')).toBe(true);
        await served.close(async () => void (await giveToProcess(hands)));
      } else {
        const refused = await ServedReplica.start(optionsOn(files)).catch(
          (error: unknown) => error,
        );
        expect(hasCode(refused, 'replica.with-process')).toBe(true);
      }
      expect(await lastIndexOfProcess(files)).toBe(written);
      expect((await hands.store.read())?.primary.parkedTag ?? null).toBeNull();
      expect((await files.list('/data/a')).toSorted()).toEqual(['log', 'raft_meta', 'snapshot']);
    },
  });
  expect(operations).toBeGreaterThan(30);
  expect([...ends].toSorted()).toEqual(['host', 'process']);
});
