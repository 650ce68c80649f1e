/**
 * The agent's uuid: generated once, kept in the state directory, named by every activity. A clone
 * of the machine has it too, so the agent also reports the computer that it runs on.
 */
import { createHash, randomUUID } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import { makeDirectories, readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';

const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * The persisted uuid, made durable before it is first used.
 * @throws `config.invalid` when the file holds something else
 */
export async function agentIdentity(files: FileLayer, stateDir: string): Promise<string> {
  const path = join(stateDir, 'agent-id');
  const bytes = await readWhole(files, path, 1024);
  if (bytes === null) {
    const made = randomUUID();
    await makeDirectories(files, stateDir);
    await writeDurably(files, path, Buffer.from(`${made}\n`));
    return made;
  }
  const id = bytes.toString('utf8').trim();
  if (uuidPattern.test(id)) return id;
  throw fail('config.invalid', { file: path, reason: 'it must contain one UUID' });
}

/**
 * `<hostname>#<digest>`, from what a copy of the disk does not carry: the kernel's boot id, and the
 * device and inode of the state directory. It is not stored, because a clone would have it too.
 */
export async function computerIdentity(stateDir: string): Promise<string> {
  // A sandbox may hide it; hostname and directory then still distinguish most clones.
  const bootId = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => 'unknown');
  const { dev, ino } = await stat(stateDir, { bigint: true });
  const digest = createHash('sha256').update(`${bootId} ${dev} ${ino}`).digest('hex');
  return `${hostname()}#${digest.slice(0, 8)}`;
}

/** Where an operator finds this process. Clones may share a hostname, but not an address. */
export function processText(): string {
  const address = ownAddress();
  return `pid ${process.pid}${address === undefined ? '' : ` at ${address}`}`;
}

function ownAddress(): string | undefined {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((some) => some ?? []);
    return addresses.find(({ internal }) => !internal)?.address;
  } catch {
    // Without netlink sockets, as under systemd's RestrictAddressFamilies, there is no list.
    return undefined;
  }
}
