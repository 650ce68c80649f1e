/**
 * Prepares the state directory for processes that create and delete replicas without the storage
 * host (CUT-21). The file `storage-host` tells it from the empty mount point of a missing disk, and
 * has the settings that those processes must follow.
 */
import { readlink, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { replicaText } from '../../core/ids.ts';
import type { HostConfig } from '../../schemas/host-config.ts';
import { writeLines } from '../../storage/binding/record/holder-file.ts';
import { makeDirectories } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';

/** Repeatable. The link beside the socket is only a hint, which a reboot may remove. */
export async function initializeState(files: FileLayer, config: HostConfig): Promise<void> {
  const { stateDir, socket, roots, replicas } = config;
  await makeDirectories(files, join(stateDir, 'replicas'));
  await writeLines(files, join(stateDir, 'storage-host'), [
    ['format', 'quorumshift-state/1'],
    ['socket', socket],
    ...roots.map((root) => ['root', root] as const),
    ...replicas.map((replica) => ['replica', replicaText(replica)] as const),
  ]);
  // systemd makes the socket's directory only for a service that runs.
  if ((await files.stat(dirname(socket))) === null) return;
  const link = `${socket}.state`;
  const target = await readlink(link).catch(() => null);
  if (target === stateDir) return;
  if (target !== null) await rm(link);
  await symlink(stateDir, link);
}
