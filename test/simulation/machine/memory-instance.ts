/**
 * The real `memory` family as a store that outlives the processes of a machine. No disk fault
 * reaches it. It has no paths, so nothing parks or fences it, as with a store that groups share.
 */
import type { HostActivities } from '../../../activities/contract.ts';
import type { Family, Instance, InstanceUris } from '../../../storage/contracts.ts';
import { canonicalBytes } from '../../../storage/entry-batch.ts';
import { memoryFamily } from '../../../storage/families/memory/family.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { ProcessFiles } from './process-files.ts';

const noFiles = { files: new CrashFileLayer() };

/** By URI. While an instance is open for writing, the model can read it only through that. */
const writers = new Map<string, Instance>();

/** A process that is killed loses its locks, and its deletions are watched. */
export const simulatedMemory: Family = {
  ...memoryFamily,
  async open(uris, mode, context) {
    const instance = await processOf(context).hold(() => memoryFamily.open(uris, mode, context));
    if (mode !== 'read-only') writers.set(uris.log, instance);
    return instance;
  },
  stage: (uris, context) => processOf(context).hold(() => memoryFamily.stage(uris, context)),
  withdraw: (uris, context) =>
    processOf(context).change({ call: 'remove', path: uris.log }, () => removeMemory(uris)),
};

function processOf({ files }: { readonly files: FileLayer }): ProcessFiles {
  if (files instanceof ProcessFiles) return files;
  throw new Error('only a simulated process may use the memory family');
}

export async function removeMemory(uris: InstanceUris): Promise<void> {
  writers.delete(uris.log);
  await memoryFamily.withdraw?.(uris, noFiles);
}

/** Its vote, entries and snapshot; nothing if no instance is there. */
export async function memoryContent(uris: InstanceUris): Promise<Buffer[]> {
  const reader = await memoryFamily.open(uris, 'read-only', noFiles).catch(() => null);
  const instance = reader ?? writers.get(uris.log);
  if (instance === undefined) return [];
  try {
    return await contentOf(instance);
  } finally {
    await reader?.close();
  }
}

async function contentOf(instance: Instance): Promise<Buffer[]> {
  const { firstIndex, lastIndex, meta } = instance.state();
  const content = [Buffer.from(meta.votedFor ?? [])];
  for await (const batch of instance.read(firstIndex, lastIndex)) {
    content.push(Buffer.from(canonicalBytes(batch)));
  }
  const snapshot = await instance.snapshots.latest();
  for await (const chunk of snapshot?.read('data') ?? []) content.push(Buffer.from(chunk));
  await snapshot?.close();
  return content;
}

/** The preflight rightly refuses instances in memory. */
export function allowingMemory(real: HostActivities): HostActivities {
  return {
    ...real,
    preflight: async (request) => {
      const answer = await real.preflight(request);
      const findings = answer.findings.filter(({ check }) => check !== 'places durable');
      return { ...answer, findings };
    },
  };
}
