/** Divides the space of a server's directory into its storage, the kept copies and other files. */
import { join } from 'node:path';

import type { KeptCopy } from '../../remote/contract.ts';
import { readUnlessChanging } from '../../remote/machine/changing-files.ts';
import { measureKept } from '../../remote/machine/kept-copies.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import type { DroppedSnapshot, Family, InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { DiskUsage } from '../../storage/files/disk-usage.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';

interface Sized {
  readonly path: string;
  readonly bytes: number;
}

export interface FileSpace extends Sized {
  readonly reclaimableBytes: number;
  /** The part of `reclaimableBytes` that ordinary writes soon take again. */
  readonly refilledBytes: number;
  readonly snapshot?: DroppedSnapshot['kind'];
}

export interface DirectorySpace {
  readonly files: readonly FileSpace[];
  readonly keptCopies: readonly KeptCopy[];
  /** The last one is the directory itself, with all that is too small to be listed. */
  readonly otherFiles: readonly Sized[];
  readonly totalBytes: number;
  /** Each of these files would make a migration refuse. */
  readonly strayFiles: readonly string[];
  readonly unreadable: readonly string[];
  /** Present if a part could not be measured, because the server changed it during each read. */
  readonly isIncomplete?: true;
}

interface Storage {
  readonly uris: InstanceUris;
  readonly directory: string;
  /** The directory that the operator has named. */
  readonly root: string;
}

type Measure = <Result>(read: () => Promise<Result>) => Promise<Result | undefined>;

const leastListedBytes = 2 ** 20;
const context = { files, skipsStrayFiles: true };

export async function directorySpace(
  families: FamilyRegistry,
  storage: Storage,
): Promise<DirectorySpace> {
  const { uris, directory, root } = storage;
  const family = families.familyOf(uris);
  // Each count leaves out what those before it have counted.
  const usage = new DiskUsage(files);
  const own = [directory, await real(directory), ...innerPaths(families, uris)];
  const paths = own.concat(family.externalSnapshot?.(uris) ?? []);
  const keptCopies = await measureKept(paths, usage, { families, uris });
  const gaps: { isIncomplete?: true } = {};
  const measured: Measure = async (read) => {
    const found = await readUnlessChanging(paths, read);
    if (found === null) gaps.isIncomplete = true;
    return found?.result;
  };
  const strays = (await measured(async () => family.otherFiles?.(uris, context)))?.strays ?? [];
  const strayFiles = strays
    .map(({ path }) => path)
    .filter((path) => !path.includes('.quorumshift-'));
  const others: Sized[] = [];
  const countOthers = async (some: readonly string[]): Promise<void> => {
    for (const path of some) others.push({ path, bytes: await usage.count(path) });
  };
  await countOthers(strayFiles);
  const parts = (await partsOf(family, storage, { usage, measured })).filter(
    ({ bytes }) => bytes > 0,
  );
  await countOthers([...(await files.list(root)).map((name) => join(root, name)), root]);
  const listed = others.filter(({ path, bytes }) => bytes >= leastListedBytes && path !== root);
  const otherFiles = [...listed, { path: root, bytes: bytesOf(others) - bytesOf(listed) }];
  const totalBytes = bytesOf([...parts, ...keptCopies, ...others]);
  const unreadable = usage.denied;
  return { files: parts, keptCopies, otherFiles, totalBytes, strayFiles, unreadable, ...gaps };
}

export function bytesOf(parts: readonly Sized[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function partsOf(
  family: Family,
  { uris, directory }: Storage,
  { usage, measured }: { readonly usage: DiskUsage; readonly measured: Measure },
): Promise<FileSpace[]> {
  const part = async (path: string, live = Infinity, refilled = 0): Promise<FileSpace> => {
    const bytes = await usage.count(await real(path));
    const reclaimableBytes = Math.round(Math.max(0, bytes - live));
    return {
      path,
      bytes,
      reclaimableBytes,
      refilledBytes: Math.round(Math.min(reclaimableBytes, refilled)),
    };
  };
  if (family.unusedBytes === undefined) return [await part(directory)];
  const dropped: FileSpace[] = [];
  for (const { path, kind } of (await measured(async () =>
    family.droppedSnapshots?.(uris, context),
  )) ?? [])
    dropped.push({ ...(await part(path, 0, kind === 'abandoned' ? 0 : Infinity)), snapshot: kind });
  const newest = await part(join(directory, 'snapshots'));
  const compacted = await measured(async () => family.compactedBytes?.(uris, context));
  const logBytes = Math.max(0, (compacted ?? Infinity) - newest.bytes);
  const log =
    family.name === 'wal'
      ? // A WAL deletes its own segments, and allocates each new one in full.
        await part(join(directory, 'wal'), logBytes, Infinity)
      : await part(
          join(directory, 'raft.db'),
          logBytes,
          await measured(async () => family.refilledBytes?.(uris, context)),
        );
  const parts = [log, newest, ...dropped];
  const path = family.externalSnapshot?.(uris);
  if (path === undefined || (await files.stat(await real(path)))?.kind !== 'file') return parts;
  const space = await measured(async () => family.externalDatabase?.measure?.({ files, path }));
  return [...parts, await part(path, space?.liveBytes, space?.refilledBytes)];
}

const real = (path: string): Promise<string> => files.realPath(path).catch(() => path);
