/**
 * Tracks what the node has acknowledged, and what the product may therefore do. The model knows the
 * disks, the node's writes and the operator's requests. It reads no record and uses no rule of the
 * product.
 */
import { dirname } from 'node:path';

import type { Loss, Side } from '../../../core/migration/losses.ts';
import { readWhole } from '../../../storage/files/durable-files.ts';
import type { DiskName, Disks, Tree } from '../machine/disks.ts';
import type { Change } from '../machine/process-files.ts';
import { pathsOf, tokensAt, tokensIn, type Acknowledged } from '../machine/raft-node.ts';
import type { World } from '../world.ts';
import type { InPlace } from './plan.ts';

export const directories = { source: '/old/a', target: '/new/b' } as const;

/** Where the node's files are on each side. */
const directoriesInPlace: Readonly<Record<InPlace, Record<Side, string>>> = {
  compaction: { source: '/old/a', target: '/old/a' },
  'to one directory': { source: '/old/a', target: '/old/a/nested' },
  'from one directory': { source: '/old/a/nested', target: '/old/a' },
};

export function directoriesOf(inPlace?: InPlace): Readonly<Record<Side, string>> {
  return inPlace === undefined ? directories : directoriesInPlace[inPlace];
}

/** In place, everything is on the source's disk and counts as the source. */
export class Model {
  /** The machine went back in time, and no operator has chosen to continue. */
  isReverted = false;
  readonly #world: World;
  readonly #disks: Disks;
  readonly #isInPlace: boolean;
  /** The writes that were acknowledged, and that Raft has not replaced since. */
  readonly #needed = new Set<string>();
  /** The writes that the product has copied. Null before the copy. */
  #proven: ReadonlySet<string> | null = null;
  /** Needed writes whose loss a migration cannot detect, according to CUT-12. */
  readonly #unseen = new Set<string>();
  /** Writes that were lost before the product read them, so it cannot detect the loss. */
  readonly #lostUnread = new Set<string>();
  /** Written to the source after it was copied. */
  readonly #onlyOnSource = new Set<string>();
  /** Written to the target, and so not a part of what was proven. */
  readonly #onTarget = new Set<string>();
  /** Written to a source that the product had left, so that it may never have seen them. */
  readonly #unwatched = new Set<string>();
  #isUnwatched = false;
  /** The product has fenced the source, and has not opened it since. */
  #isSourceLeft = false;
  readonly #termOfVote = new Map<string, bigint>();
  #hasLostFile = false;
  #runsOn: Side = 'source';
  readonly #struck = new Set<string>();
  #isPublished = false;
  readonly #accepted = new Set<Loss>();
  /** The node runs on a disk that was wiped or is not mounted: its writes count for nothing. */
  #isAstray = false;
  /** The node runs on a state that has lost something, and writes on top of it. */
  #forgotten: readonly string[] = [];
  /** A file that the running node has open is gone, so its writes may reach no disk. */
  #writesToNothing = false;

  constructor(world: World, disks: Disks, isInPlace = false) {
    this.#isInPlace = isInPlace;
    this.#world = world;
    this.#disks = disks;
  }

  acknowledge({ added, dropped, term }: Acknowledged): void {
    if (term !== undefined) for (const token of added) this.#termOfVote.set(token, term);
    if (this.#isAstray) return;
    for (const token of [...this.#forgotten, ...(this.#writesToNothing ? added : [])]) {
      this.#unseen.add(token);
    }
    for (const token of dropped) this.#needed.delete(token);
    for (const token of added) this.#needed.add(token);
    if (this.#proven === null) return;
    for (const token of added) {
      (this.#runsOn === 'target' ? this.#onTarget : this.#onlyOnSource).add(token);
      if (this.#isUnwatched) this.#unwatched.add(token);
    }
  }

  /** The product has read the whole source for the first time. */
  copied(): void {
    this.#proven ??= new Set(this.#needed);
  }

  /** @returns a function that reverts the model, as when an operator discards all later writes */
  snapshot(): () => void {
    const [needed, proven, isPublished] = [[...this.#needed], this.#proven, this.#isPublished];
    return () => {
      this.#needed.clear();
      for (const token of needed) this.#needed.add(token);
      this.#proven = proven;
      this.#isPublished = isPublished;
      this.isReverted = true;
      this.#world.reached.add('a machine goes back in time');
    };
  }

  /** The product has changed something on the machine. */
  touched(what: string): void {
    // A keep-alive tells a reverted machine that its node is meant to stay down (AVAIL-6).
    if (what.includes('contact.json')) return;
    if (this.isReverted) this.#world.violate('a reverted machine is changed unasked', what);
  }

  published(): void {
    this.#isPublished = true;
  }

  /** Notes that the disk has lost data permanently. */
  struck(disk: DiskName): void {
    this.#struck.add(disk);
  }

  /**
   * Whether a disk that no fault has damaged holds a complete copy of what was proven. Without the
   * newest state directory, nobody can know which copy that is (docs/troubleshoot/recovery.md).
   */
  async hasSoundCopy(): Promise<boolean> {
    // The operator has chosen a copy that lacks a file, on which no node may start.
    if (this.#hasLostFile && [...this.#accepted].some((loss) => loss.endsWith('-behind')))
      return false;
    if (this.#struck.has('state')) return false;
    const wanted = [...this.#needed].filter((token) => this.#proven?.has(token) ?? true);
    for (const disk of ['old', 'new'] as const) {
      if (this.#struck.has(disk) || (disk === 'new' && !this.#isPublished)) continue;
      const files = (await this.#disks.content(disk)).values();
      const found = tokensIn([...files, ...(await this.#disks.memoryAt(`/${disk}`))]);
      if (found.size > 0 && wanted.every((token) => found.has(token))) return true;
    }
    return false;
  }

  accept(loss: Loss): void {
    this.#accepted.add(loss);
  }

  /** Notes that a disk's contents have changed, although the files that identify it remain. */
  async damaged(side: Side, { before, after }: { before: Tree; after: Tree }): Promise<void> {
    const left = tokensIn(after.values());
    const isOpen = await this.isOpen(side);
    for (const token of tokensIn(before.values())) {
      if (left.has(token)) continue;
      if (this.#proven?.has(token) !== true) this.#unseen.add(token);
      if (this.#proven === null || (isOpen && !this.#proven.has(token)))
        this.#lostUnread.add(token);
    }
  }

  /** As {@link damaged}, for one file; a node that runs there may have it open. */
  async lostFile(side: Side, content: Buffer | null, isInUse: boolean): Promise<void> {
    await this.damaged(side, { before: new Map([['', content]]), after: new Map() });
    this.#writesToNothing ||= isInUse;
    this.#hasLostFile = true;
  }

  /** Checks that the product never starts a node on an empty directory. */
  async beforeStart(directory: string, by: 'hook' | 'supervisor'): Promise<void> {
    const side = sideOf(directory);
    this.#runsOn = side;
    // An instance in memory has no fence to remove, so the start itself admits the node.
    if (directory === this.#disks.inMemory && by === 'hook') await this.#checkOpening(side);
    const found = await tokensAt(this.#disks, directory);
    const missing = this.#missingIn(found);
    const hasNothing = missing.length > 0 && ![...this.#needed].some((token) => found.has(token));
    this.#isAstray = hasNothing && !(await this.#hasOtherFiles(directory));
    this.#isUnwatched = by === 'supervisor' && side === 'source' && this.#isSourceLeft;
    // The target still has its own writes, and the product can see that.
    this.#forgotten = missing.filter((it) => !this.#isUnwatched || !this.#onTarget.has(it));
    this.#writesToNothing = false;
    if (!this.#isAstray || by === 'supervisor' || this.#mayLose(side)) return;
    this.#world.violate('a node is started empty', `on ${directory}`);
  }

  /** Makes a change of the agent, and checks what it has done. */
  async around({ call, path }: Change, make: () => Promise<void>): Promise<void> {
    // A sync changes nothing, and a late attempt begins with one.
    if (call !== 'sync') this.touched(`${call} ${path}`);
    if (path.startsWith('/state') || (call !== 'remove' && call !== 'exchange')) return make();
    if (path.startsWith('memory://')) return this.#aroundWithdrawal(path, make);
    const side = sideOf(path);
    const { files } = this.#disks.at(path);
    const isFile = call === 'remove' && (await files.stat(path))?.kind === 'file';
    const removed = isFile ? await readWhole(files, path, 2 ** 20) : null;
    const wasOpen = await this.isOpen(side);
    await make();
    if (removed !== null) await this.#checkRemoval(side, path, removed);
    else if (wasOpen !== (await this.isOpen(side))) {
      if (side === 'source') this.#isSourceLeft = wasOpen;
      if (!wasOpen) await this.#checkOpening(side);
    }
  }

  /** Whether no fence keeps a node from starting there. */
  async isOpen(side: Side): Promise<boolean> {
    for (const path of [directories[side], ...pathsOf(directories[side])]) {
      if ((await this.#disks.at(path).files.stat(path))?.kind === 'file') return false;
    }
    return true;
  }

  async #aroundWithdrawal(uri: string, make: () => Promise<void>): Promise<void> {
    const removed = Buffer.concat(await this.#disks.memoryAt('/'));
    await make();
    // An instance in memory cannot be moved aside, and the operator has chosen the target instead.
    if (uri.includes(directories.source) && this.#accepted.has('target-behind')) return;
    await this.#checkRemoval(sideOf(uri.replace('memory://', '')), uri, removed);
  }

  async #checkRemoval(side: Side, path: string, content: Buffer): Promise<void> {
    const held = [...tokensIn([content])].filter((token) => this.#needed.has(token));
    if (held.length === 0) return;
    const elsewhere = tokensIn(await this.#disks.dataFiles());
    const last = held.filter(
      (token) => !this.#isIn(elsewhere, token) && !this.#lostUnread.has(token),
    );
    if (last.length === 0) return;
    this.#world.violate('the last copy is destroyed', `${last.join(' ')} in ${path}`);
  }

  async #checkOpening(side: Side): Promise<void> {
    const found = [directories[side], `${directories[side]}/nested`].map((directory) =>
      tokensAt(this.#disks, directory),
    );
    const onDisks = tokensIn(await this.#disks.dataFiles());
    const missing = this.#missingIn(new Set((await Promise.all(found)).flatMap((it) => [...it])))
      // Ignores writes that a fault destroyed before the product had a reason to look.
      .filter((token) => !this.#unwatched.has(token) || onDisks.has(token));
    if (this.#proven === null || missing.every((token) => this.#mayLoseToken(side, token))) {
      for (const token of missing) this.#needed.delete(token);
    } else {
      this.#world.violate(
        'a copy that is behind is unfenced',
        `the ${side} lacks ${missing.join(' ')}`,
      );
    }
  }

  #missingIn(found: ReadonlySet<string>): string[] {
    return [...this.#needed].filter(
      (token) => !this.#isIn(found, token) && !this.#unseen.has(token),
    );
  }

  /** A vote in a later term releases a node from an earlier one. */
  #isIn(found: ReadonlySet<string>, token: string): boolean {
    const term = this.#termOfVote.get(token);
    if (term === undefined || found.has(token)) return found.has(token);
    return [...found].some((other) => (this.#termOfVote.get(other) ?? 0n) > term);
  }

  /** Accepting the loss of one side does not give up what the node wrote to the other. */
  #mayLoseToken(side: Side, token: string): boolean {
    // In place, the model cannot tell the two apart.
    if (this.#onlyOnSource.has(token) && !this.#isInPlace)
      return [...this.#accepted].some((loss) => loss !== 'target-lost');
    if (this.#onTarget.has(token) && side === 'source')
      return [...this.#accepted].some((loss) => loss !== 'source-lost');
    return this.#mayLose(side);
  }

  /** A copy back carries the target's state to the source, so any accepted loss may affect it. */
  #mayLose(side: Side): boolean {
    return side === 'source' ? this.#accepted.size > 0 : this.#accepted.has('target-behind');
  }

  /** A directory that has only lost files still has the migration's own files in or beside it. */
  async #hasOtherFiles(directory: string): Promise<boolean> {
    const { files } = this.#disks.at(directory);
    for (const at of [directory, dirname(directory)]) {
      const names = await files.list(at).catch(() => []);
      if (names.some((name) => name.includes('quorumshift'))) return true;
    }
    return false;
  }
}

export function sideOf(path: string): Side {
  return path.startsWith('/old') ? 'source' : 'target';
}
