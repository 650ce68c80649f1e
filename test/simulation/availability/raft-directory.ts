/** The Raft directory of a Consul or Vault server, as the server and an operator use it. */
import type { InstanceUris } from '../../../storage/contracts.ts';
import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { boltdbFamily, raftFamily } from '../../../storage/families/hashicorp/family.ts';
import { walFormat } from '../../../storage/families/hashicorp/wal/store.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { makeDirectories, removeTree, writeDurably } from '../../../storage/files/durable-files.ts';
import { readFence } from '../../../storage/files/fence-text.ts';
import { commandPayload } from '../../host/support/hashicorp-writes.ts';
import { readSecret, writeSecret } from '../../storage/families/hashicorp/vault-db-file.ts';
import type { Disks } from '../machine/disks.ts';
import { ProcessFiles } from '../machine/process-files.ts';

export const raftFamilies = new FamilyRegistry([boltdbFamily, raftFamily(walFormat(4096))]);

export const raftPath = '/old/data/raft';
export const vaultDbPath = '/old/data/vault.db';
export const backupName = 'raft.db.bak';

const lockedFiles = { boltdb: 'raft.db', wal: 'wal/wal-meta.db' } as const;

export type Backend = keyof typeof lockedFiles;

export function urisOf(backend: Backend): InstanceUris {
  return raftFamilies.expand(`${backend}://${raftPath}`);
}

/** The server writes through the family, but ignores the files that the family would refuse. */
class ServerFiles extends ProcessFiles {
  override async list(path: string) {
    return (await super.list(path)).filter((name) => name !== backupName);
  }

  /** Pretends to take a lock. The server's only lock is that of {@link RaftDirectory.lock}. */
  override async lock() {
    return { release: async () => {} };
  }
}

export class RaftDirectory {
  readonly #disks: Disks;
  readonly #files: ServerFiles;

  constructor(disks: Disks) {
    this.#disks = disks;
    this.#files = new ServerFiles(disks);
  }

  async isFenced(): Promise<boolean> {
    return (await this.#files.stat(raftPath))?.kind === 'file';
  }

  /**
   * Returns a number that identifies the directory, and changes if something else takes its path.
   */
  async identity(): Promise<bigint | undefined> {
    return (await this.#files.stat(raftPath))?.inode;
  }

  /**
   * Locks the backend's file for a new process.
   * @returns the process that holds the lock; null if the file is missing, fenced or locked
   */
  async lock(backend: Backend): Promise<ProcessFiles | null> {
    const process = new ProcessFiles(this.#disks);
    const path = `${raftPath}/${lockedFiles[backend]}`;
    if ((await this.isFenced()) || (await process.stat(path)) === null) return null;
    return 'holder' in (await process.lock(path, 'exclusive')) ? null : process;
  }

  /** Creates a new BoltDB, beside whatever else is in the directory. */
  async create(): Promise<void> {
    const [files, fresh] = [this.#files, '/old/fresh'];
    const instance = await raftFamilies.open(raftFamilies.expand(`boltdb://${fresh}`), 'create', {
      files,
    });
    await instance.close();
    await makeDirectories(files, raftPath);
    await files.rename(`${fresh}/raft.db`, `${raftPath}/raft.db`);
    await removeTree(files, fresh);
  }

  /** Appends entries up to the index `last`. @returns the last index before the call */
  async appendUpTo(backend: Backend, last: bigint): Promise<bigint> {
    const instance = await raftFamilies.open(urisOf(backend), 'read-write', { files: this.#files });
    const { lastIndex: after } = instance.state();
    const list = Array.from({ length: Number(last - after) }, (_, i) =>
      entryAt(after + BigInt(i + 1)),
    );
    if (list.length > 0) await instance.apply({ entries: { after, batches: [batchOf(list)] } });
    await instance.close();
    return after;
  }

  /** What Vault has applied to its database; null if a fence keeps it from starting. */
  async applied(): Promise<bigint | null> {
    if ((await readFence(this.#files, vaultDbPath)) !== null) return null;
    const isThere = await this.has(vaultDbPath);
    return isThere ? BigInt((await readSecret(this.#files, vaultDbPath)) ?? 0) : 0n;
  }

  async apply(index: bigint): Promise<void> {
    await writeSecret(this.#files, vaultDbPath, String(index));
  }

  async has(path: string): Promise<boolean> {
    return (await this.#files.stat(path).catch(() => null)) !== null;
  }

  /** Empties the files that hold the entries, cuts them after their headers, or zeroes the rest. */
  async damage(backend: Backend, choice: number): Promise<void> {
    const segments = backend === 'wal' ? await this.#files.list(`${raftPath}/wal`) : [];
    const names =
      backend === 'wal'
        ? segments.filter((name) => name.endsWith('.wal')).map((name) => `wal/${name}`)
        : ['raft.db'];
    const keptBytes = backend === 'wal' ? 32 : 8192;
    for (const name of names) {
      const file = await this.#files.open(`${raftPath}/${name}`, 'read-write');
      const bytes = await file.size();
      await file.truncate(choice % 3 === 0 ? 0 : keptBytes);
      if (choice % 3 === 1) await file.write(Buffer.alloc(bytes - keptBytes), keptBytes);
      await file.close();
    }
  }

  put(name: string, bytes: number): Promise<void> {
    return writeDurably(this.#files, `${raftPath}/${name}`, Buffer.alloc(bytes));
  }

  remove(path: string): Promise<void> {
    return removeTree(new ProcessFiles(this.#disks), path);
  }
}

function entryAt(index: bigint) {
  const payload = commandPayload(Buffer.from(`entry ${index}`));
  return { index, term: 1n, type: EntryType.DATA, payload };
}
