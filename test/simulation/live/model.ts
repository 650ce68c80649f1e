/**
 * What the storage host has acknowledged, and what the product may therefore do. It knows the
 * disks, the node's writes and the faults. It reads no record and uses no rule of the product.
 */
import type { Loss } from '../../../core/migration/losses.ts';
import { readWhole } from '../../../storage/files/durable-files.ts';
import type { Disks } from '../machine/disks.ts';
import type { Change } from '../machine/process-files.ts';
import { tokensAt, tokensIn } from '../machine/raft-node.ts';
import type { World } from '../world.ts';

export type DataDisk = 'old' | 'new';

/**
 * A copy that lacks only the last second of entries is not detected
 * (docs/troubleshoot/undetected-losses.md).
 */
const noticedAfterMs = 2_000;

export class LiveModel {
  /** A disk has lost something after another fault of its own, which may cost the member. */
  hasDoubleFault = false;
  readonly #world: World;
  readonly #disks: Disks;
  /** Acknowledged, and not replaced by Raft since. */
  readonly #needed = new Set<string>();
  /** The node has asked to replace them. If it got no answer, they may be there or not. */
  #replaced: readonly string[] = [];
  /** Entries that the host has known for long enough to notice their loss. */
  readonly #noticeable = new Set<string>();
  /** Disks that have lost something for good. */
  readonly #damaged = new Set<DataDisk>();
  /** Disks that had any fault, so that the host may have detached a mirror there. */
  readonly #troubled = new Set<DataDisk>();
  /** Disks that have received every write, as far as the steps have said. */
  readonly #whole = new Set<DataDisk>(['old']);
  /** Written to a restored source without the storage host, and not given up by the operator. */
  readonly #onlyOnSource = new Set<string>();
  /** Counts the faults that keep the host from noting what it has acknowledged. */
  #interruptions = 0;

  constructor(world: World, disks: Disks) {
    this.#world = world;
    this.#disks = disks;
  }

  get isDamaged(): boolean {
    return this.#damaged.size > 0;
  }

  replacing(tokens: readonly string[]): void {
    this.#replaced = tokens;
    for (const token of tokens) this.#needed.delete(token);
  }

  acknowledged(tokens: readonly string[]): void {
    const before = this.#interruptions;
    this.#replaced = [];
    for (const token of tokens) this.#needed.add(token);
    if (this.#disks.disk('state').refuses !== null) return;
    this.#world.after(noticedAfterMs, () => {
      if (before !== this.#interruptions) return;
      for (const token of tokens) if (token.startsWith('<')) this.#noticeable.add(token);
    });
  }

  wroteToSource(tokens: readonly string[]): void {
    if (tokens.length > 0) this.#world.reached.add('a write to a restored source');
    for (const token of tokens) this.#onlyOnSource.add(token);
  }

  /** What only the source has, although the operator was never asked to give it up. */
  async leftOnSource(served: string): Promise<string[]> {
    const onDisks = tokensIn(await this.#disks.dataFiles());
    const found = await tokensAt(this.#disks, served);
    return [...this.#onlyOnSource].filter((token) => onDisks.has(token) && !found.has(token));
  }

  /** Records that the storage host has ended, or that a disk has begun to fail. */
  interrupted(): void {
    this.#interruptions += 1;
  }

  /**
   * Marks both disks as troubled, because a write that takes minutes is a fault of whichever disk
   * it goes to.
   */
  stalled(): void {
    this.troubled('old');
    this.troubled('new');
  }

  troubled(disk: DataDisk): void {
    this.interrupted();
    this.#troubled.add(disk);
  }

  damaged(disk: DataDisk): void {
    this.hasDoubleFault ||= this.#troubled.has(disk);
    this.troubled(disk);
    this.#damaged.add(disk);
    // A source that no longer opens shows no sign of having run.
    if (disk === 'old') this.#onlyOnSource.clear();
  }

  /**
   * Marks the disk of an accepted loss as damaged if it is not mounted. No loss that a live
   * migration offers gives up a write of the storage host. But a disk that is mounted again after
   * the operator has given it up hides what was written to its mount point since.
   */
  accept(loss: Loss): void {
    const disk = loss.startsWith('source') ? 'old' : 'new';
    if (disk === 'old') this.#onlyOnSource.clear();
    if (!this.#disks.disk(disk).isMounted) this.damaged(disk);
  }

  setWhole(disk: DataDisk, isWhole: boolean): void {
    if (isWhole) this.#whole.add(disk);
    else this.#whole.delete(disk);
  }

  /** Checks what a node has read at its start. From now on it relies on that. */
  served(tokens: readonly string[]): void {
    const missing = [...this.#needed].filter((token) => !tokens.includes(token));
    const lost = missing.filter((token) => !this.isDamaged || this.#noticeable.has(token));
    if (lost.length > 0) this.#world.violate('the host serves too little', lost.join(' '));
    else if (missing.length > 0) this.#world.reached.add('loss that cannot be detected');
    for (const token of missing) this.#needed.delete(token);
    for (const token of this.#replaced) this.#noticeable.delete(token);
    for (const token of tokens) this.#needed.add(token);
    // The host's recovery has copied them to the primary.
    for (const token of tokens) this.#onlyOnSource.delete(token);
    this.#replaced = [];
  }

  /** Whether a disk that had no fault holds every write. */
  async hasSoundCopy(): Promise<boolean> {
    if (!this.isDamaged) return true;
    if (this.#onlyOnSource.size > 0) return false;
    for (const disk of [...this.#whole].filter((one) => !this.#troubled.has(one))) {
      const found = tokensIn((await this.#disks.content(disk)).values());
      if ([...this.#needed].every((token) => found.has(token))) return true;
    }
    return false;
  }

  /** What was acknowledged, and is not in the instance at `directory`. */
  async missingAt(directory: string): Promise<string[]> {
    const found = await tokensAt(this.#disks, directory);
    return [...this.#needed].filter((token) => !found.has(token));
  }

  /** Makes a change of the host or the agent, and checks that it has destroyed no last copy. */
  async around({ call, path }: Change, make: () => Promise<void>): Promise<void> {
    if (call !== 'remove' || path.startsWith('/state')) return make();
    // A snapshot that was never committed is no copy, although a lost disk may have left no other.
    if (this.isDamaged && path.includes('/snapshot/temp/')) return make();
    const { files } = this.#disks.at(path);
    const isFile = (await files.stat(path))?.kind === 'file';
    const held = [...tokensIn([isFile ? await readWhole(files, path, 2 ** 20) : null])];
    await make();
    const isNeeded = (token: string) => this.#needed.has(token) || this.#onlyOnSource.has(token);
    if (!held.some(isNeeded)) return;
    const elsewhere = tokensIn(await this.#disks.dataFiles());
    const last = held.filter((token) => isNeeded(token) && !elsewhere.has(token));
    if (last.length === 0) return;
    this.#world.violate('the last copy is destroyed', `${last.join(' ')} in ${path}`);
  }
}
