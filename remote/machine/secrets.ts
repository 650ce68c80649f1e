/**
 * The operator's token and certificates on a machine. Until the migration is confirmed, their paths
 * are links into /run, which is memory. A rescue after a reboot then needs them on disk.
 */
import { existsSync, lstatSync } from 'node:fs';
import { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { changeFiles } from '../../install/change-files.ts';
import { home, jobFile, secretNames, type Secrets } from '../contract.ts';

const memory = '/run/quorumshift-migrate';

export async function keepSecrets(secrets: Secrets): Promise<void> {
  if (existsSync(jobFile)) {
    for (const name of secretNames)
      if (secrets[name] !== undefined) await store(name, secrets[name]);
    return;
  }
  await removeSecrets();
  for (const [name, path] of Object.entries(await inMemory(secrets)))
    await symlink(path, join(home, name));
}

/** Moves them from memory to the disk. */
export async function confirmSecrets(): Promise<void> {
  for (const [name, path] of Object.entries(secretFiles()))
    if (lstatSync(path).isSymbolicLink()) await store(name, await readFile(path, 'utf8'));
  await rm(memory, { recursive: true, force: true });
}

/** Lends `use` the paths of secrets that are not kept. Only for a confirmed migration. */
export async function withSecrets<T>(
  secrets: Secrets,
  use: (files: Secrets) => Promise<T>,
): Promise<T> {
  try {
    return await use(await inMemory(secrets));
  } finally {
    await rm(memory, { recursive: true, force: true });
  }
}

/** The paths of those that the operator has given. */
export function secretFiles(directory = home): Secrets {
  const given = secretNames.filter((name) => existsSync(join(directory, name)));
  return Object.fromEntries(given.map((name) => [name, join(directory, name)]));
}

export async function removeSecrets(): Promise<void> {
  for (const name of secretNames) await rm(join(home, name), { force: true });
  await rm(memory, { recursive: true, force: true });
}

async function inMemory(secrets: Secrets): Promise<Secrets> {
  await mkdir(memory, { recursive: true, mode: 0o700 });
  for (const name of secretNames)
    if (secrets[name] !== undefined)
      await writeFile(join(memory, name), secrets[name], { mode: 0o600 });
  return secretFiles(memory);
}

async function store(name: string, text: string): Promise<void> {
  await changeFiles([{ path: join(home, name), text, mode: 0o600 }]);
}
