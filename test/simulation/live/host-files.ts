/** The storage host's view of the disks, with what the kernel knows of its open files. */
import type {
  FileHandle,
  FileLayer,
  FileOpenMode,
  OpenHow,
} from '../../../storage/files/file-layer.ts';
import type { Disks } from '../machine/disks.ts';
import { ProcessFiles, type Watch } from '../machine/process-files.ts';

interface Descriptor {
  readonly device: bigint | undefined;
  readonly inode: bigint | undefined;
  /** The name that its file had when it was removed. */
  unlinkedAs: string | null;
}

export class HostFiles extends ProcessFiles {
  readonly #disks: Disks;
  readonly #written = new Set<Descriptor>();
  /** A file system that takes the place of another one is another device. */
  readonly #devices: FileLayer[] = [];

  constructor(disks: Disks, watch: Watch) {
    super(disks, watch);
    this.#disks = disks;
  }

  unlinkedPaths(): string[] {
    return [...this.#written].flatMap(({ unlinkedAs }) => unlinkedAs ?? []);
  }

  /** Before somebody else removes the file. */
  async unlinking(path: string): Promise<void> {
    const stat = await this.stat(path);
    for (const open of this.#written) {
      if (open.device === stat?.device && open.inode === stat?.inode) open.unlinkedAs = path;
    }
  }

  override async stat(path: string) {
    const { files } = this.#disks.at(path);
    const stat = await super.stat(path);
    if (!this.#devices.includes(files)) this.#devices.push(files);
    return stat && { ...stat, device: BigInt(this.#devices.indexOf(files)) };
  }

  override async open(path: string, mode: FileOpenMode, how?: OpenHow): Promise<FileHandle> {
    const handle = await super.open(path, mode, how);
    if (mode === 'read') return handle;
    const stat = await this.stat(path);
    const descriptor = { device: stat?.device, inode: stat?.inode, unlinkedAs: null };
    this.#written.add(descriptor);
    return { ...handle, close: () => (this.#written.delete(descriptor), handle.close()) };
  }
}
