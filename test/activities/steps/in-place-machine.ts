/** A machine whose one replica is migrated in place, on the real disk. */
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
  type Scenario,
} from './machine-driver.ts';
import { recordStoreOf } from './machine-invariants.ts';
import { firstWrites } from './two-disks.ts';

export const families = defaultFamilies();

export async function stateAt(uris: InstanceUris) {
  const instance = await families.open(uris, 'read-only', { files });
  const state = await dumpState(instance);
  await instance.close();
  return state;
}

/** A replica of the family `from` in the directory `data/a`. */
export async function machineWith(from: string, writes = firstWrites) {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-in-place-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const directory = join(root, 'data', 'a');
  await mkdir(directory, { recursive: true });
  const at = (scheme: string) => families.expand(`${scheme}://${directory}`);
  const instance = await families.open(at(from), 'create', { files });
  for (const mutation of writes) await applyToInstance(instance, mutation);
  await instance.close();
  const context = machineContext(files, { root, families });
  const inputOf = (id: string, [source, target]: Pair, deleteSource = false): MigrationInput => {
    const input = migrationInput(id, { source: at(source), target: at(target), deleteSource });
    return source === target ? { ...input, policy: { ...input.policy, compact: true } } : input;
  };
  const plan = async (input: MigrationInput) => {
    const config = { ...context.config, reserveBytes: 0 };
    const request = { contractVersion, agentId: context.agentId, replica, input };
    return (await preflight({ ...context, config }, request)).findings;
  };
  return {
    directory,
    at,
    inputOf,
    plan,
    refusals: async (input: MigrationInput) => (await plan(input)).filter(({ ok }) => !ok),
    driver: (scenario: Omit<Scenario, 'name'>) =>
      new MachineDriver(context, { name: '', ...scenario }),
    record: () => recordStoreOf(files, root).read(),
    proofs: recordStoreOf(files, root).directory.proofs,
    /** The names that migrations have left, without the three directories of `local`. */
    left: async () => {
      const names = [...(await readdir(join(root, 'data'))), ...(await readdir(directory))];
      const suffixes = names.flatMap((name) => name.split('.quorumshift-').slice(1));
      return [...new Set(suffixes)].toSorted();
    },
  };
}

export type Pair = readonly [source: string, target: string];
