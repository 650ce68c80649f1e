/**
 * Opens, creates and stages a Raft directory. It locks the directory, as every family does, and the
 * bbolt file, as the programs do. An instance is created as an import of nothing, under the staging
 * marker, so a crash leaves nothing, a staging directory or a whole instance.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { Instance, InstanceUris, OpenMode, StagingInstance } from '../../contracts.ts';
import { removeTree } from '../../files/durable-files.ts';
import { refuseFenced } from '../../files/fence-text.ts';
import { InstanceDirectory } from '../../files/instance-directory.ts';
import { stagingMarkerName } from '../../files/staging-marker.ts';
import { readTimeFormat } from '../../files/time-format-file.ts';
import { manageInstance } from '../../managed-instance.ts';
import { RaftEngine } from './engine.ts';
import { limitsOf } from './limits.ts';
import { refuseOtherStores, refuseStoreAsDirectory } from './other-layouts.ts';
import { emptyAt, RaftDirectory, type RaftPlace } from './raft-directory.ts';
import type { StoreMode } from './raft-store.ts';
import { RaftStaging } from './staging.ts';

export class RaftOpening {
  readonly #place: RaftPlace;
  readonly #uris: InstanceUris;
  readonly #held: InstanceDirectory;

  constructor(place: RaftPlace, uris: InstanceUris) {
    const { files, format, uri } = place;
    this.#place = place;
    this.#uris = uris;
    const { directory: path, instance } = uri;
    this.#held = new InstanceDirectory({ files, path, instance, family: format.name });
  }

  open(mode: OpenMode, peeks = false): Promise<Instance> {
    return this.#held.lettingGoOnFailure(async () => {
      if (mode === 'create') await this.#create();
      else {
        await refuseStoreAsDirectory(this.#place);
        await this.#held.holdPresent(mode);
      }
      const readOnly = mode === 'read-only';
      const directory = await this.#openDirectory(readOnly ? (peeks ? 'peek' : 'read') : 'write');
      const { state, warnings, hazards, externalIndex } = directory;
      if (!readOnly) {
        // The format is remembered first, because a cut may remove the entries that show it.
        await directory.rememberTimeFormat();
        await directory.adopt({ first: state.firstIndex, last: state.lastIndex });
      }
      if (mode === 'create') await this.#held.publish();
      const { format, uri } = this.#place;
      const [family, limits] = [format.name, limitsOf(format, uri)];
      const engine = new RaftEngine(directory, () => this.#held.letGo());
      const uris = this.#uris;
      return manageInstance(engine, {
        uris,
        family,
        limits,
        readOnly,
        state,
        warnings,
        hazards,
        externalIndex,
        timeFormat: () => directory.timeFormat(),
      });
    });
  }

  stage(): Promise<StagingInstance> {
    return this.#held.lettingGoOnFailure(async () => {
      const { files, format, uri } = this.#place;
      const progress = await this.#held.holdEmptyOrStaging('import into');
      if (progress === null) await this.#makeEmpty();
      const directory = await this.#openDirectory('import');
      const range = progress
        ? { first: progress.firstIndex, last: progress.lastIndex }
        : emptyAt(1n);
      const stored = directory.store.range;
      const isThere = stored !== null && stored.first <= range.first && stored.last >= range.last;
      if (range.first <= range.last && !isThere) {
        const reason = `it lacks the entries up to ${range.last}, which its checkpoint names`;
        throw fail('data.corrupt', { file: uri.directory, offset: 0, reason });
      }
      await directory.adopt(range);
      await directory.setTimeFormat(await readTimeFormat(files, uri.directory));
      const staging = new RaftStaging({
        uris: this.#uris,
        place: this.#place,
        limits: limitsOf(format, uri),
        directory,
        progress,
        range,
        release: () => this.#held.letGo(),
      });
      if (uri.timeFormat !== undefined) await staging.setTimeFormat(uri.timeFormat);
      return staging;
    });
  }

  async #create(): Promise<void> {
    await this.#held.holdEmpty();
    await this.#makeEmpty();
  }

  /** Creates an empty store in place of whatever an interrupted beginning has left. */
  async #makeEmpty(): Promise<void> {
    const { files, format, uri } = this.#place;
    for (const name of await files.list(uri.directory)) {
      if (name !== stagingMarkerName) await removeTree(files, join(uri.directory, name));
    }
    await format.create(files, uri.directory);
    await files.syncDirectory(uri.directory);
  }

  async #openDirectory(mode: StoreMode): Promise<RaftDirectory> {
    await requireStore(this.#place);
    const path = join(this.#place.uri.directory, this.#place.format.lockedFile);
    if (mode !== 'peek')
      await this.#held.lock({
        kind: mode === 'read' ? 'shared' : 'exclusive',
        action: 'open',
        path,
      });
    const directory = await RaftDirectory.open(this.#place, mode, async (snapshots) => {
      if (mode !== 'peek') return;
      // The writer may replace its snapshot more often than the log can be scanned.
      this.#held.add(() => snapshots.close());
      await snapshots.hold();
    });
    this.#held.add(() => directory.store.close());
    return directory;
  }
}

/**
 * Checks that the directory is not fenced, and has a store of this format.
 * @throws `instance.fenced`, `instance.missing`, `instance.unknown-layout`, `data.corrupt`
 */
export async function requireStore({ files, format, uri }: RaftPlace): Promise<void> {
  await refuseFenced(files, { instance: uri.instance, path: uri.directory });
  const file = join(uri.directory, format.lockedFile);
  const stat = await files.stat(file);
  if (stat?.kind === 'file' && stat.bytes > 0) return;
  const reason = (await format.lostIndex?.(files, uri.directory)) ?? null;
  if (reason !== null) throw fail('data.corrupt', { file, offset: 0, reason });
  const found = stat === null ? 'missing' : stat.kind === 'file' ? 'empty' : 'not a regular file';
  const rival = await files.stat(join(uri.directory, format.rivalName));
  // A guard at that name is of another kind (CUT-16).
  const hasRival = rival?.kind === (format.ownName === format.lockedFile ? 'directory' : 'file');
  if (!hasRival) await refuseOtherStores({ files, format, uri }, found);
  const hint = hasRival
    ? `, but "${format.rivalName}" is there, so the URI's scheme may be wrong`
    : '';
  const actual = `${format.lockedFile} is ${found}${hint}`;
  throw fail('instance.missing', { instance: uri.instance, actual });
}
