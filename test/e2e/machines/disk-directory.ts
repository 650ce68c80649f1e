/**
 * The directory for the machines' disks. Their roots are overlays, whose changes cannot be stored
 * on another overlay, such as a container's /tmp. There the directory gets an ext4 of its own.
 */
import { mkdtemp, rm, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { runTool } from '../../../storage/os/run-command.ts';

/** OVERLAYFS_SUPER_MAGIC of statfs(2). */
const overlayType = 0x794c_7630;

export async function makeDiskDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-machines-'));
  if (await isOnOverlay()) {
    // The image is sparse. The mount hides it, and it is deleted with the directory.
    const image = join(directory, 'disk.img');
    await runTool('mkfs.ext4', ['-q', image, '64G']);
    await runTool('mount', ['-o', 'loop', image, directory]);
  }
  return directory;
}

export async function removeDiskDirectory(directory: string): Promise<void> {
  if (await isOnOverlay()) await runTool('umount', ['--lazy', directory]);
  await rm(directory, { recursive: true, force: true });
}

async function isOnOverlay(): Promise<boolean> {
  return (await statfs(tmpdir())).type === overlayType;
}
