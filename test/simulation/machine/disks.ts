/**
 * The disks of a machine, each a file system in memory that loses at a power loss what was not
 * synced. The disk `x` is mounted at `/x`. While it is not, `/x` is a directory of the root disk.
 */
import { dirname } from 'node:path';

import type { InstanceUris } from '../../../storage/contracts.ts';
import { boltdbFamily, raftFamily } from '../../../storage/families/hashicorp/family.ts';
import { walFormat } from '../../../storage/families/hashicorp/wal/store.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { makeDirectories, readWhole, writeDurably } from '../../../storage/files/durable-files.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import type { World } from '../world.ts';
import { memoryContent, removeMemory, simulatedMemory } from './memory-instance.ts';
import { nestedFamily } from './nested-family.ts';

/** A few entries in each segment, so that a small log has several. */
const local = createLocalFamily({ maxSegmentBytes: 120 });
const wal = raftFamily(walFormat(256));

export const families = new FamilyRegistry([
  local,
  nestedFamily(local),
  simulatedMemory,
  boltdbFamily,
  wal,
]);

export const diskNames = ['old', 'new', 'state'] as const;

export type DiskName = (typeof diskNames)[number];

/** The content of each file by its path; null for a directory. Parents come first. */
export type Tree = ReadonlyMap<string, Buffer | null>;

export interface Disk {
  files: CrashFileLayer;
  isMounted: boolean;
  /** The error of every operation that needs space, or of every change. */
  refuses: 'ENOSPC' | 'EROFS' | null;
}

const maxFileBytes = 16 * 1024 * 1024;

export class Disks {
  /** The directory whose instance is in the `memory` family instead, under that name. */
  inMemory: string | null = null;
  readonly #world: World;
  readonly #disks: Record<DiskName | 'root', Disk>;

  constructor(world: World) {
    const disk = (): Disk => ({ files: new CrashFileLayer(), isMounted: true, refuses: null });
    this.#world = world;
    this.#disks = { root: disk(), old: disk(), new: disk(), state: disk() };
  }

  async format(): Promise<void> {
    // The family keeps its instances for the whole process, also those of the last run.
    if (this.inMemory !== null) await removeMemory(this.urisOf(this.inMemory));
    for (const name of diskNames) {
      await makeDirectories(this.#disks.root.files, `/${name}`);
      await this.replace(name, new Map());
    }
  }

  disk(name: DiskName): Disk {
    return this.#disks[name];
  }

  /** The disk that a path leads to now. */
  at(path: string): Disk {
    const name = diskNames.find((one) => path === `/${one}` || path.startsWith(`/${one}/`));
    return name !== undefined && this.#disks[name].isMounted ? this.#disks[name] : this.#disks.root;
  }

  /** Simulates a power loss on every disk. Handles that were opened earlier fail from now on. */
  losePower(): void {
    for (const disk of Object.values(this.#disks)) {
      disk.files = disk.files.afterCrash(this.#world.random.below(2 ** 31));
    }
  }

  /** What the disk holds, also while it is not mounted. */
  content(name: DiskName): Promise<Tree> {
    return treeAt(this.#disks[name].files, `/${name}`);
  }

  /** The content of the instance in memory, if its name begins with `path`. */
  async memoryAt(path: string): Promise<Buffer[]> {
    const { inMemory } = this;
    return inMemory?.startsWith(path) === true ? memoryContent(this.urisOf(inMemory)) : [];
  }

  urisOf(directory: string): InstanceUris {
    return families.expand(`${directory === this.inMemory ? 'memory' : 'local'}://${directory}`);
  }

  /** Every file of the machine that is not on the state's disk, also below a mount point. */
  async dataFiles(): Promise<Buffer[]> {
    const trees = [await this.content('old'), await this.content('new')];
    trees.push(await treeAt(this.#disks.root.files, ''));
    const files = trees.flatMap((tree) => [...tree.values()].filter((content) => content !== null));
    return this.inMemory === null ? files : [...files, ...(await this.memoryAt('/'))];
  }

  /** Saves the disks' content. @returns a function that puts every disk back as it is now */
  async snapshot(): Promise<() => Promise<void>> {
    const trees = await Promise.all(
      diskNames.map(async (name) => [name, await this.content(name)] as const),
    );
    return async () => {
      for (const [name, tree] of trees) await this.replace(name, tree);
    };
  }

  /** Replaces the disk with a new one that durably holds this content. */
  async replace(name: DiskName, tree: Tree): Promise<void> {
    const files = new CrashFileLayer();
    await makeDirectories(files, `/${name}`);
    for (const [path, content] of tree) {
      if (content === null) await makeDirectories(files, path);
      else await writeDurably(files, `${path}.restored`, content);
      if (content !== null) await files.rename(`${path}.restored`, path);
      await files.syncDirectory(dirname(path));
    }
    this.#disks[name].files = files;
  }
}

/** Reads all files and directories at `path`. The tree is empty if nothing is there. */
export async function treeAt(files: FileLayer, path: string): Promise<Tree> {
  const tree = new Map<string, Buffer | null>();
  const walk = async (at: string): Promise<void> => {
    const stat = await files.stat(at);
    if (stat?.kind === 'file') tree.set(at, await readWhole(files, at, maxFileBytes));
    if (stat?.kind !== 'directory') return;
    tree.set(at, null);
    for (const name of (await files.list(at)).toSorted()) await walk(`${at}/${name}`);
  };
  await walk(path);
  return tree;
}
