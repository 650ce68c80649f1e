/** Whether a server could do without the copies that migrations have kept (CUT-18). */
import type { BigIntStats } from 'node:fs';
import { lstat, readdir, readlink, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join } from 'node:path';

import { processes } from '../../activities/server/processes.ts';
import { hasCode, messageOf } from '../../core/errors.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import { outlineOf } from '../../storage/binding/migration/state-outline.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { withoutLocks } from '../../storage/files/without-locks.ts';
import { cutOf, StateJudge } from '../../storage/state-judge.ts';
import { readUnlessChanging } from './changing-files.ts';

export interface OwnStorage {
  readonly families: FamilyRegistry;
  readonly uris: InstanceUris;
}

interface Question extends OwnStorage {
  /** Its directories, and its `vault.db`. */
  readonly paths: readonly string[];
  readonly copies: readonly string[];
}

const files = withoutLocks(nodeFileLayer);

/** A new snapshot and a cut of the log between two reads look like a loss, but not each time. */
const reads = 3;

/** As in the kernel. */
const mostLinks = 40;

/**
 * Says why the server may not start on its own storage; null if it could. As at finalize, all of
 * it is read unless a server has it open.
 */
export async function startDoubt(question: Question): Promise<string | null> {
  const { families, uris, paths } = question;
  const open = await serversFiles();
  const isWhole = ![...(await filesBehind(paths))].some((file) => open.has(file));
  const judge = async (): Promise<readonly string[]> => {
    const how = { files, readsAll: true, skipsStrayFiles: true, peeks: true };
    const instance = await families.open(uris, 'read-only', how);
    try {
      return await problemsOf(instance, question, isWhole);
    } finally {
      await instance.close();
    }
  };
  try {
    for (let left = reads; ; left -= 1) {
      const problems = (await readUnlessChanging(paths, judge))?.result;
      if (problems?.length === 0) return null;
      if (left === 1) return problems?.join('; ') ?? 'its files changed during each read';
    }
  } catch (error) {
    return hasCode(error, 'instance.locked') ? 'it keeps readers out' : messageOf(error);
  }
}

async function problemsOf(
  instance: Instance,
  { families, uris, copies }: Question,
  isWhole: boolean,
): Promise<readonly string[]> {
  const judge = StateJudge.of(instance);
  if (isWhole) await digestInstance(instance, { judge });
  if (judge.problems.length > 0) return judge.problems;
  await outlineOf(instance);
  const family = families.familyOf(uris);
  const path = family.externalSnapshot?.(uris);
  if (path === undefined) return [];
  const isExternal = cutOf(instance.state()).hasExternalSnapshots === true;
  if (!isExternal && !copies.some((copy) => copy.startsWith(`${path}.`))) return [];
  if ((await stat(path).catch(() => null))?.isFile() !== true) return [`${path} is missing`];
  await family.externalDatabase?.requireWhole({ files, path });
  if (isWhole) await family.externalDatabase?.digest({ files, path }, async () => {});
  return instance.externalIndex === undefined ? [`${path} has no applied entry`] : [];
}

/** The copies that have a file of the server's, or a link or a directory on the way to one. */
export async function copiesInUse(
  copies: readonly string[],
  paths: readonly string[],
): Promise<string[]> {
  const used = new Set([...(await filesBehind(paths)), ...(await serversFiles())]);
  const isUsed = async (path: string): Promise<boolean> => {
    const found = await look(path);
    if (found === null) return false;
    if (used.has(identity(found))) return true;
    // Like `rm -r`, this follows no link, but enters a mount.
    for (const name of found.isDirectory() ? await readdir(path).catch(() => []) : [])
      if (await isUsed(join(path, name))) return true;
    return false;
  };
  const found: string[] = [];
  for (const copy of copies) if (await isUsed(copy)) found.push(copy);
  return found;
}

const look = (path: string): Promise<BigIntStats | null> =>
  lstat(path, { bigint: true }).catch(() => null);

const identity = ({ dev, ino }: BigIntStats): string => `${dev}:${ino}`;

/** All that is at or below the paths, and all that the kernel passes on its way there. */
async function filesBehind(paths: readonly string[]): Promise<Set<string>> {
  const [found, listed] = [new Set<string>(), new Set<string>()];
  const follow = async (from: string, path: string, links = 0): Promise<string> => {
    let at = isAbsolute(path) ? '/' : from;
    for (const name of path.split('/')) {
      at = join(at, name);
      const part = await look(at);
      if (part !== null) found.add(identity(part));
      if (part?.isSymbolicLink() === true && links < mostLinks)
        at = await follow(dirname(at), await readlink(at).catch(() => name), links + 1);
    }
    return at;
  };
  const visit = async (from: string, path: string): Promise<void> => {
    const real = await follow(from, path);
    if (listed.has(real)) return;
    listed.add(real);
    for (const name of await readdir(real).catch(() => []))
      if (!name.includes('.quorumshift-')) await visit(real, name);
  };
  for (const path of paths) await visit(process.cwd(), path);
  return found;
}

/** The files that servers have open, even after a rename or through a private mount. */
async function serversFiles(): Promise<Set<string>> {
  const found = new Set<string>();
  for (const { pid, argv } of await processes()) {
    const name = basename(argv[0] ?? '');
    if (!Object.values(serverProcesses).some(({ executable }) => executable.test(name))) continue;
    for (const descriptor of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
      const file = await stat(`/proc/${pid}/fd/${descriptor}`, { bigint: true }).catch(() => null);
      if (file?.isFile() === true) found.add(identity(file));
    }
  }
  return found;
}
