/**
 * The state in a Raft directory: a store, `snapshots/` and side files.
 *
 * The libraries leave logs that the contract has no words for. They are read as a node uses them:
 *
 * - Of a log with gaps, the entries behind the last gap count. The snapshot must cover the gap.
 * - A log that ends below its snapshot is empty. raft-wal would refuse the next entry otherwise.
 * - An empty log begins after its snapshot.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { DurableState, RaftMeta } from '../../contracts.ts';
import type { EntryBatch } from '../../entry-batch.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { isOutOfSpace } from '../../files/system-errors.ts';
import { readTimeFormat, writeTimeFormat } from '../../files/time-format-file.ts';
import type { TimeFormat } from '../../time-format.ts';
import { refuseSplitStore } from './other-layouts.ts';
import type { LogRange, RaftStore, StoreMode } from './raft-store.ts';
import { readSideFiles, snapshotsName, writeSideFiles, type SideFiles } from './side-files.ts';
import { FileSnapshots } from './snapshots/file-snapshots.ts';
import { metaOf, storedMetaOf, type MetaPlace } from './stable-keys.ts';
import { vaultIndex } from './vault-index.ts';

export interface RaftPlace extends MetaPlace {
  readonly files: FileLayer;
  readonly skipsStrayFiles?: boolean;
  readonly isCopy?: boolean;
  readonly isAudited?: boolean;
}

export class RaftDirectory {
  readonly store: RaftStore;
  readonly snapshots: FileSnapshots;
  readonly warnings: string[];
  readonly hazards: string[];
  /** As of the opening. */
  readonly state: DurableState;
  externalIndex: bigint | undefined;
  readonly #place: RaftPlace;
  #sideFiles: SideFiles;
  #wantedFiles: SideFiles;
  #timeFormat: Promise<TimeFormat | null> | undefined;
  #owesTimeFormat = false;

  private constructor(
    place: RaftPlace,
    found: { sideFiles: SideFiles; store: RaftStore; snapshots: FileSnapshots },
  ) {
    const { store, snapshots, sideFiles } = found;
    this.#place = place;
    this.store = store;
    this.snapshots = snapshots;
    this.#sideFiles = this.#wantedFiles = sideFiles;
    this.warnings = [...store.stable.warnings, ...store.warnings, ...snapshots.warnings];
    const { keys, note } = store.stable;
    const meta = metaOf(place, { keys, sideFiles, voteIsOpen: note?.voteIsOpen ?? false });
    const { first, last } =
      note === null ? this.#asNodeReads(store.range) : (store.range ?? emptyAt(note.firstIndex));
    this.state = { firstIndex: first, lastIndex: last, meta, snapshot: snapshots.meta };
    this.hazards = [...store.hazards, ...this.#lostSnapshots()];
  }

  /** Opens the directory. The caller holds the locks. Changes nothing. */
  static async open(
    place: RaftPlace,
    mode: StoreMode,
    beforeLog?: (snapshots: FileSnapshots) => Promise<void>,
  ): Promise<RaftDirectory> {
    const { files, format, uri, skipsStrayFiles = false } = place;
    const { directory, instance } = uri;
    const snapshots = await FileSnapshots.open({
      files,
      directory: join(directory, snapshotsName),
      family: format.name,
      instance,
      skipsStrayFiles,
    });
    await beforeLog?.(snapshots);
    const sideFiles = await readSideFiles(files, place);
    const covered = snapshots.meta?.lastIncludedIndex ?? 0n;
    // A writer removes what lies before a gap, so it must know them all.
    const gapsUpTo = uri.hasExternalSnapshots || mode === 'write' ? null : covered;
    // Before the log, which a running Vault extends meanwhile.
    const applied = uri.hasExternalSnapshots ? await vaultIndex(files, directory) : null;
    const store = await format.open({
      files,
      directory,
      instance,
      mode,
      gapsUpTo,
      skipsStrayFiles,
      isCopy: place.isCopy === true,
      isAudited: place.isAudited === true,
    });
    try {
      if (mode !== 'import') refuseSplitStore(place, { store, sideFiles });
      const opened = new RaftDirectory(place, { sideFiles, store, snapshots });
      // A writer would remove the files from which the loss can still be repaired.
      const [reason] = mode === 'write' ? opened.hazards : [];
      if (reason !== undefined) throw fail('data.corrupt', { file: directory, offset: 0, reason });
      opened.externalIndex = applied ?? undefined;
      await opened.#judgeMissing(covered);
      return opened;
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  #asNodeReads(stored: LogRange | null): LogRange {
    const covered = this.snapshots.meta?.lastIncludedIndex ?? 0n;
    return stored === null || stored.last < covered ? emptyAt(covered + 1n) : stored;
  }

  /**
   * Finds the snapshots that have a name but cannot be read. The library names a snapshot only when
   * it is complete, so the node has acknowledged the index in that name. Vault's own store writes
   * no `meta.json`.
   */
  #lostSnapshots(): string[] {
    if (this.#place.uri.hasExternalSnapshots) return [];
    const { lastIndex, snapshot } = this.state;
    const covered = snapshot?.lastIncludedIndex ?? 0n;
    const end = lastIndex > covered ? lastIndex : covered;
    return this.snapshots.unreadable
      .filter(({ index }) => index > end)
      .map(
        ({ path, index }) =>
          `only ${path} holds entries ${end + 1n}..${index}, and its meta.json is unreadable`,
      );
  }

  /** Says which stored entries do not count, and checks that nothing needs them. */
  async #judgeMissing(covered: bigint): Promise<void> {
    const { format, uri } = this.#place;
    const { gap, range } = this.store;
    const isNoted = this.store.stable.note !== null;
    const file = join(uri.directory, format.lockedFile);
    if (range !== null && range.last !== this.state.lastIndex) {
      this.warnings.push(
        `entries up to ${range.last} are left out, because the snapshot is at ${covered}`,
      );
      return;
    }
    const applied = this.externalIndex ?? null;
    if (
      applied !== null &&
      range !== null &&
      applied + 1n < range.first &&
      covered + 1n < range.first
    ) {
      this.hazards.push(`vault.db is at entry ${applied}, but the log begins at ${range.first}`);
    }
    if (this.state.firstIndex > 1n && covered === 0n && !uri.hasExternalSnapshots && !isNoted) {
      const option = 'if the program keeps it elsewhere, add "?snapshots=external" to the URIs';
      this.hazards.push(`there is no snapshot (${option})`);
    }
    if (gap === null) return;
    const lacks = `entries ${gap.first}..${gap.last} are missing`;
    if (gap.last > covered && !uri.hasExternalSnapshots) {
      throw fail('data.corrupt', {
        file,
        offset: 0,
        reason: `${lacks}, and no snapshot covers them`,
      });
    }
    const by = gap.last <= covered || applied !== null ? 'covers' : 'is trusted to cover';
    this.warnings.push(`${lacks}, which the snapshot ${by}, so earlier entries are left out`);
  }

  /** The time format of the directory's program (FAM-15); null if it is unknown. */
  timeFormat(): Promise<TimeFormat | null> {
    return (this.#timeFormat ??= this.#findTimeFormat());
  }

  async #findTimeFormat(): Promise<TimeFormat | null> {
    const { files, uri } = this.#place;
    if (uri.timeFormat !== undefined) return uri.timeFormat;
    const remembered = await readTimeFormat(files, uri.directory);
    const wroteLast = this.store.stable.note !== null;
    if (wroteLast && remembered !== null) return remembered;
    const found = await this.store.findTimeFormat?.();
    // Long times that Quorumshift has written are only its own guess.
    return wroteLast && found === 'long' ? null : (found ?? remembered);
  }

  /** Writes later entries in this format, and remembers it durably. */
  async setTimeFormat(format: TimeFormat | null): Promise<void> {
    const { files, uri } = this.#place;
    this.#timeFormat = Promise.resolve(format);
    if (format === null) return;
    // The process that wrote the file may have been killed before its sync.
    if (format === (await readTimeFormat(files, uri.directory)))
      await files.syncDirectory(uri.directory);
    else await writeTimeFormat(files, uri.directory, format);
  }

  /** Remembers the format that was found. On a full disk, each {@link commit} tries again. */
  async rememberTimeFormat(): Promise<void> {
    try {
      await this.setTimeFormat(await this.timeFormat());
      this.#owesTimeFormat = false;
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      this.#owesTimeFormat = true;
    }
  }

  async append(batch: EntryBatch): Promise<void> {
    await this.store.append(batch, (await this.timeFormat()) ?? 'long');
  }

  /** Sets the metadata for the next {@link commit}, with a note that the log begins at `first`. */
  setMeta(meta: RaftMeta, first: bigint): void {
    const { keys, sideFiles, voteIsOpen } = storedMetaOf(this.#place, meta);
    this.store.stable.setKeys(keys);
    this.store.stable.setNote({ firstIndex: first, voteIsOpen });
    this.#wantedFiles = sideFiles;
  }

  /** Takes these as the side files that are on disk. */
  noteSideFiles(found: SideFiles): void {
    this.#sideFiles = this.#wantedFiles = found;
  }

  /** Removes the note at the next {@link commit}, if the files say the same without it. */
  dropNeedlessNote(): void {
    const { stable, range } = this.store;
    if (stable.note === null || stable.note.voteIsOpen) return;
    const [read, meant] = [this.#asNodeReads(range), range ?? emptyAt(stable.note.firstIndex)];
    if (read.first === meant.first && read.last === meant.last) stable.setNote(null);
  }

  async commit(): Promise<void> {
    const { files, uri } = this.#place;
    if (this.#owesTimeFormat) await this.rememberTimeFormat();
    await this.store.commit();
    const [stored, wanted] = [this.#sideFiles, this.#wantedFiles];
    if (stored !== wanted) await writeSideFiles(files, uri.directory, { stored, wanted });
    this.#sideFiles = wanted;
  }

  /** Prepares for writing, and makes the files hold exactly `range`. */
  async adopt(range: LogRange): Promise<void> {
    await this.snapshots.recover();
    await this.store.keep(range);
    this.setMeta(this.state.meta, range.first);
    await this.commit();
  }
}

export function emptyAt(first: bigint): LogRange {
  return { first, last: first - 1n };
}
