import { expect } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import type { PreflightScope } from '../../../activities/contract.ts';
import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { Phase } from '../../../core/phases.ts';
import { vaultDbNames } from '../../../storage/binding/fences/vault-db-fence.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { readFence } from '../../../storage/files/fence-text.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as disk } from '../../../storage/files/node-file-layer.ts';
import { raftEntry } from '../../storage/families/hashicorp/raft-directories.ts';
import { readSecret, writeSecret } from '../../storage/families/hashicorp/vault-db-file.ts';
import { families } from './in-place-machine.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
  type Scenario,
} from './machine-driver.ts';

/** A server whose secret is the index of its last entry, so the two files must agree. */
export function vaultAt(root: string) {
  const uris = families.expand(`boltdb://${root}/data/raft?snapshots=external`);
  const names = vaultDbNames(`${root}/data/vault.db`, 'm1');
  const plain = migrationInput('m1', { source: uris, target: uris, deleteSource: true });
  const input = { ...plain, policy: { ...plain.policy, compact: true as const } };
  const write = async (files: FileLayer, index: bigint) => {
    const log = await families.open(uris, index === 1n ? 'create' : 'read-write', { files });
    await log.apply({ entries: { after: index - 1n, batches: [batchOf([raftEntry(index, 1n)])] } });
    await log.close();
    await writeSecret(files, names.path, String(index));
  };
  const contextOn = (files: FileLayer, settings: object = { vaultDb: names.path }) => {
    const context = machineContext(files, { root, families });
    return { ...context, config: { ...context.config, replicas: { 'c1/m1': settings } } };
  };
  const duringSoak = async ({ files }: AgentContext) => {
    if ((await readSecret(files, names.path)) === '1') await write(files, 2n);
  };
  return {
    ...names,
    root,
    input,
    install: async (files: FileLayer) => {
      await write(files, 1n);
      for (const secret of ['x'.repeat(200_000), '1']) await writeSecret(files, names.path, secret);
      await files.syncDirectory(`${root}/data`);
    },
    driverOn: (files: FileLayer, way: Partial<Scenario> = {}, memory?: MachineDriver['memory']) =>
      new MachineDriver(contextOn(files), { name: '', input, duringSoak, ...way }, memory),
    plan: (settings?: object, terms: PreflightScope = {}) => {
      const context = contextOn(disk, settings);
      return preflight(context, {
        contractVersion,
        agentId: context.agentId,
        replica,
        input,
        ...terms,
      });
    },
    /** The secret that a server would start on; null if a fence keeps it from starting. */
    startsOn: async (files: FileLayer) => {
      if ((await readFence(files, names.path)) !== null) return null;
      const secret = await readSecret(files, names.path);
      if ((await readFence(files, `${root}/data/raft`)) !== null) return null;
      const log = await families.open(uris, 'read-only', { files });
      expect(secret).toBe(String(log.state().lastIndex));
      await log.close();
      return secret;
    },
    left: async (files: FileLayer) =>
      (await files.list(`${root}/data`)).filter((name) => name.startsWith('vault.db.')),
  };
}

export async function driveTo(driver: MachineDriver, phase: Phase): Promise<MachineDriver> {
  while (driver.memory.view?.phase !== phase) await driver.perform(await driver.next());
  return driver;
}
