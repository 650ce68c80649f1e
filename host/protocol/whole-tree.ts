/**
 * Converts between the protocol's description of a snapshot's tree and the contract's. A client
 * marks everything that its library does not list as unlisted. The contract has one form for each
 * tree, so that every family reads back the same (storage/snapshots/snapshot-path.ts). The content
 * of a listed directory belongs to that directory, and other directories appear only if empty.
 */
import { fail } from '../../core/errors.ts';
import type { SnapshotFile, SnapshotFileName } from '../../storage/contracts.ts';
import { namesText } from '../../storage/snapshots/snapshot-listing.ts';
import {
  isDirectoryPath,
  parentsOf,
  placeInTree,
  snapshotPathFault,
} from '../../storage/snapshots/snapshot-path.ts';
import type { SnapshotFile as SnapshotFileMessage } from '../proto/gen/storage_host.ts';
import { fileMessage, invalidRequest } from './messages.ts';

/** The names of one snapshot as a client sends them. */
export class IncomingTree {
  /** The path of each listed directory, keyed by its normalised path in the tree. */
  readonly #listedDirectories = new Map<string, string>();
  /** Paths that were written, and the directories above them or above an unlisted directory. */
  readonly #written = new Set<string>();
  readonly #parents = new Set<string>();
  readonly #unlistedDirectories = new Set<string>();
  #hasUnlisted = false;

  /**
   * @returns what to write; null for an unlisted directory, which {@link directories} may return
   * @throws `session.invalid-request`
   */
  add(message: SnapshotFileMessage): SnapshotFileName | null {
    const { path, userMetadata: userMeta = null, unlisted = false, absent = false } = message;
    if (unlisted && (absent || userMeta !== null)) {
      throw invalidRequest(`the unlisted file "${path}" must not be absent or have user metadata`);
    }
    if (this.#hasUnlisted && !unlisted) {
      throw invalidRequest(`the listed file "${path}" must come before the unlisted ones`);
    }
    this.#hasUnlisted = unlisted;
    const reason = snapshotPathFault(path);
    if (reason !== null) throw fail('snapshot.invalid-path', { path, reason });
    if (absent) return { path, userMeta, listing: 'absent' };
    const place = placeInTree(path);
    for (const parent of parentsOf(place)) this.#parents.add(parent);
    if (unlisted && isDirectoryPath(path)) {
      this.#unlistedDirectories.add(place);
      return null;
    }
    this.#written.add(place);
    if (unlisted) return this.#unlisted(place);
    const isListed = userMeta !== null || this.#listedAbove(place) === undefined;
    if (isListed && isDirectoryPath(path)) this.#listedDirectories.set(place, path);
    return { path, userMeta };
  }

  /** The directories that remain to be written after the last file. */
  directories(): SnapshotFileName[] {
    return [...new Set([...this.#parents, ...this.#unlistedDirectories])]
      .filter((place) => !this.#written.has(place))
      .filter((place) => !this.#parents.has(place) || this.#listedAbove(place) !== undefined)
      .map((place) => this.#unlisted(place))
      .map((file) => ({ ...file, path: `${file.path}/` }));
  }

  #unlisted(place: string): SnapshotFileName {
    const above = this.#listedAbove(place);
    if (above === undefined) return { path: place, userMeta: null, listing: 'unlisted' };
    const path = `${this.#listedDirectories.get(above)}${place.slice(above.length + 1)}`;
    return { path, userMeta: null };
  }

  #listedAbove(place: string): string | undefined {
    return parentsOf(place).findLast((parent) => this.#listedDirectories.has(parent));
  }
}

/** A file to read by its `path`, and how the client is told of it. */
export interface OutgoingFile {
  readonly path: string;
  readonly message: SnapshotFileMessage;
}

/** The listed names, and then the unlisted ones. */
export function outgoingTree(files: readonly SnapshotFile[]): OutgoingFile[] {
  const directories = new Set(files.filter(isListedDirectory).map(({ path }) => placeInTree(path)));
  const listed: OutgoingFile[] = [];
  const unlisted = new Map<string, OutgoingFile>();
  for (const file of files) {
    const { path, userMeta, listing } = file;
    const place = placeInTree(path);
    const isPart = userMeta === null && parentsOf(place).some((above) => directories.has(above));
    if (listing === 'absent')
      listed.push({ path, message: { ...fileMessage(file), absent: true } });
    else if (listing === undefined && !isPart) listed.push({ path, message: fileMessage(file) });
    else {
      const plain = isDirectoryPath(path) ? `${place}/` : place;
      unlisted.set(place, { path, message: { ...fileMessage(file), path: plain, unlisted: true } });
    }
  }
  return [...listed, ...unlisted.values()];
}

export function isListedDirectory({ path, listing }: SnapshotFile): boolean {
  return listing === undefined && isDirectoryPath(path);
}

/**
 * @param files those that a client without `whole_tree` would lose or misread
 * @throws `snapshot.client-too-old` if there are any
 */
export function refuseOldClient(
  files: readonly SnapshotFile[],
  refused: { readonly action: string; readonly replica: string },
): void {
  if (files.length === 0) return;
  const paths = namesText(files.map(({ path }) => path));
  throw fail('snapshot.client-too-old', { ...refused, paths });
}
