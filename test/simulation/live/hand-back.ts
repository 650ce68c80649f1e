/**
 * After a migration, a process takes the storage back, writes it, and returns it, while the storage
 * host is killed or the power fails (CUT-10). The hosted node keeps trying to write meanwhile.
 */
import { readHolder } from '../../../storage/binding/record/holder-file.ts';
import { replicaDirectory } from '../../../storage/binding/record/replica-directory.ts';
import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { families } from '../machine/disks.ts';
import { ProcessFiles } from '../machine/process-files.ts';
import type { World } from '../world.ts';
import type { LiveFaults } from './faults.ts';
import type { HostedNode } from './hosted-node.ts';
import { onlySite, replica, type LiveMachine } from './machine.ts';
import type { LiveModel } from './model.ts';
import { Session } from './session.ts';

interface Parts {
  readonly machine: LiveMachine;
  readonly node: HostedNode;
  readonly model: LiveModel;
  readonly faults: LiveFaults;
}

/** The run's time limit reports a replica that is never served again. */
export async function handBackAndReturn(world: World, parts: Parts): Promise<void> {
  const { node, faults } = parts;
  const session = new Session(onlySite);
  const register = () => session.register(`local://${onlySite.directories.source}`).catch(() => {});
  await session.open().catch(() => {});
  faults.crashWithin(16);
  await session.handBack().catch(() => world.reached.add('hand-back interrupted'));
  faults.disarm();
  const files = new ProcessFiles(parts.machine.disks);
  if (await writeAsOwner(files, parts)) {
    world.reached.add('hand-back');
    await world.sleep(world.between(0, 40_000));
    await register();
    if (await node.restart()) world.violate('the storage has two writers', 'a session has opened');
  }
  files.kill();
  faults.crashWithin(60);
  for (await register(); !(await node.restart()); await register()) await world.sleep(10_000);
}

/** @returns whether the process owns the storage, which then stays open */
async function writeAsOwner(files: ProcessFiles, { model }: Parts): Promise<boolean> {
  const directory = replicaDirectory('/state', replica);
  const holder = await readHolder(files, directory.holder);
  if (holder?.by !== 'process') return false;
  if ('holder' in (await files.lock(directory.lock, 'exclusive'))) return false;
  // A killed storage host may not have synced the holder file.
  await files.syncDirectory(directory.root);
  const instance = await families.open(holder.uris, 'read-write', { files });
  const { lastIndex: after, meta } = instance.state();
  const token = '<w99999>';
  const entry = {
    index: after + 1n,
    term: meta.term,
    type: EntryType.DATA,
    payload: Buffer.from(token),
  };
  await instance.apply({ entries: { after, batches: [batchOf([entry])] } });
  model.acknowledged([token]);
  return true;
}
