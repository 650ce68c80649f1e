/**
 * A Raft node on braft's files. While it runs it appends, truncates, votes and takes snapshots.
 * Each entry and each vote is a token that occurs nowhere else, so a search for these bytes finds
 * every copy of it without any code of the product.
 */
import type { Instance } from '../../../storage/contracts.ts';
import { entryAt, EntryType } from '../../../storage/entry-batch.ts';
import { applyToInstance, type ModelMutation } from '../../../storage/testing/state-model.ts';
import type { World } from '../world.ts';
import { families, treeAt, type Disks } from './disks.ts';
import { ProcessFiles } from './process-files.ts';

export function tokensIn(contents: Iterable<Buffer | null>): Set<string> {
  const text = [...contents].map((content) => content?.toString('latin1') ?? '').join('\n');
  return new Set(text.match(/<w\d+>|10\.9\.\d+\.\d+:1:0/g));
}

/** The three directories of the instance at `directory`. */
export function pathsOf(directory: string): string[] {
  return ['log', 'raft_meta', 'snapshot'].map((name) => `${directory}/${name}`);
}

/** What a node would find at `directory` now. */
export async function tokensAt(disks: Disks, directory: string): Promise<Set<string>> {
  if (directory === disks.inMemory) return tokensIn(await disks.memoryAt(directory));
  const contents: (Buffer | null)[] = [];
  const ofHashicorp = ['raft.db', 'wal', 'snapshots'].map((name) => `${directory}/${name}`);
  for (const path of [...pathsOf(directory), ...ofHashicorp]) {
    contents.push(...(await treeAt(disks.at(path).files, path)).values());
  }
  return tokensIn(contents);
}

export interface Acknowledged {
  readonly added: readonly string[];
  /** Entries that a leader has replaced, and the vote of an earlier term. */
  readonly dropped: readonly string[];
  /** Set for a vote. */
  readonly term?: bigint;
}

interface Running {
  readonly files: ProcessFiles;
  readonly instance: Instance;
  readonly directory: string;
}

export class RaftNode {
  /** Where its configuration points. */
  directory: string;
  onWrite: (write: Acknowledged) => void = () => {};
  readonly #world: World;
  readonly #disks: Disks;
  #running: Running | null = null;
  #tokens = 0;

  constructor(world: World, disks: Disks, directory: string) {
    this.#world = world;
    this.#disks = disks;
    this.directory = directory;
  }

  /** The directory that it has opened; null while it is down. */
  get runsOn(): string | null {
    return this.#running?.directory ?? null;
  }

  /**
   * Starts the node unless it is running. Like braft, it begins anew where it finds nothing.
   * @returns whether it runs
   */
  async start(): Promise<boolean> {
    if (this.#running !== null) return true;
    const { directory } = this;
    const files = new ProcessFiles(this.#disks);
    const uris = this.#disks.urisOf(directory);
    try {
      const found = await (directory === this.#disks.inMemory
        ? families.familyOf(uris).occupied(uris, { files })
        : files.stat(`${directory}/log`));
      const mode = found === null ? 'create' : 'read-write';
      const instance = await families.open(uris, mode, { files });
      // It loads its snapshot, and applies its log.
      await this.#tokensUpTo(instance, instance.state().lastIndex);
      this.#running = { files, instance, directory };
    } catch {
      files.kill();
    }
    return this.#running !== null;
  }

  /**
   * Kills the node. Call it only between writes, because the family's tests cover what a kill does
   * to a write.
   */
  stop(): void {
    this.#running?.files.kill();
    this.#running = null;
  }

  /** Makes one random write if the node is running. The node stops if the write fails. */
  async work(): Promise<void> {
    if (this.#running === null) return;
    const { instance } = this.#running;
    const { lastIndex, meta } = instance.state();
    const kind = meta.votedFor === null ? 'vote' : this.#world.pick(kindsOfWrite);
    try {
      if (kind === 'append' || lastIndex < 3n) await this.#append(instance);
      else if (kind === 'snapshot') await this.#snapshot(instance);
      if (kind === 'vote' || kind === 'truncate') await this.#vote(instance);
      if (kind === 'truncate') await this.#truncate(instance);
    } catch {
      this.stop();
    }
  }

  async #append(instance: Instance): Promise<void> {
    const { lastIndex: after, meta } = instance.state();
    const added = Array.from({ length: this.#world.between(1, 3) }, () => `<w${this.#next()}>`);
    const list = added.map((token, i) => ({
      index: after + BigInt(i + 1),
      term: meta.term,
      type: EntryType.DATA,
      payload: Buffer.from(token),
    }));
    await this.#apply(instance, { entries: { after, list } }, { added, dropped: [] });
  }

  async #vote(instance: Instance): Promise<void> {
    const { term, votedFor } = instance.state().meta;
    const number = this.#next();
    const token = `10.9.${number >> 8}.${number & 255}:1:0`;
    const dropped = votedFor === null ? [] : [Buffer.from(votedFor).toString()];
    const meta = { term: term + 1n, votedFor: Buffer.from(token) };
    await this.#apply(instance, { meta }, { added: [token], dropped, term: meta.term });
  }

  /** Removes the last entries, as a new leader does. The leader's own entries may come later. */
  async #truncate(instance: Instance): Promise<void> {
    const { lastIndex, snapshot } = instance.state();
    const lastKept = lastIndex - BigInt(this.#world.between(1, 3));
    if (lastKept < (snapshot?.lastIncludedIndex ?? 1n)) return;
    const dropped = (await this.#entries(instance, lastKept + 1n, lastIndex)).map((it) => it.token);
    await this.#apply(instance, { truncate: { lastKept } }, { added: [], dropped });
    if (!this.#world.oneIn(4)) await this.#append(instance);
  }

  async #snapshot(instance: Instance): Promise<void> {
    const { lastIndex, snapshot: before } = instance.state();
    const lastIncludedIndex = lastIndex - 1n;
    if (lastIncludedIndex <= (before?.lastIncludedIndex ?? 0n)) return;
    const [last] = await this.#entries(instance, lastIncludedIndex, lastIncludedIndex);
    const content = Buffer.from((await this.#tokensUpTo(instance, lastIncludedIndex)).join(''));
    const place = { lastIncludedIndex, lastIncludedTerm: last?.term ?? 0n };
    const meta = { ...place, peers: ['127.0.0.1:1:0'], oldPeers: [], auxiliary: new Map() };
    const snapshot = { meta, files: [{ path: 'data', content, userMeta: null }] };
    await applyToInstance(instance, { snapshot, truncate: { firstKept: lastIncludedIndex } });
  }

  async #tokensUpTo(instance: Instance, index: bigint): Promise<string[]> {
    const reader = await instance.snapshots.latest();
    const chunks: Buffer[] = [];
    // The family reads a listed file that is absent as empty. A state machine cannot load that.
    if (reader?.files.some(({ listing }) => listing === 'absent')) {
      await reader.close();
      throw new Error('the snapshot lacks its file');
    }
    if (reader !== null)
      for await (const chunk of reader.read('data')) chunks.push(Buffer.from(chunk));
    await reader?.close();
    const entries = await this.#entries(instance, instance.state().firstIndex, index);
    return [...new Set([...tokensIn([Buffer.concat(chunks)]), ...entries.map((it) => it.token)])];
  }

  async #entries(instance: Instance, first: bigint, last: bigint) {
    const entries: { readonly token: string; readonly term: bigint }[] = [];
    for await (const batch of instance.read(first, last)) {
      for (let i = 0; i < batch.count; i += 1) {
        const { payload, term } = entryAt(batch, i);
        entries.push({ token: Buffer.from(payload).toString(), term });
      }
    }
    return entries;
  }

  async #apply(instance: Instance, mutation: ModelMutation, write: Acknowledged): Promise<void> {
    try {
      await applyToInstance(instance, mutation);
    } catch (error) {
      // It may have had its effect, but nobody was told.
      this.onWrite({ added: [], dropped: write.dropped });
      throw error;
    }
    this.onWrite(write);
  }

  #next(): number {
    this.#tokens += 1;
    return this.#tokens;
  }
}

const kindsOfWrite = ['append', 'append', 'append', 'vote', 'truncate', 'snapshot'] as const;
