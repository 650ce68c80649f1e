/**
 * The stable keys and side files of a Raft directory as canonical metadata.
 *
 * Each stable key is auxiliary data of the same name, as in the Go client, and the term and the
 * vote follow from three of them. Canonical numbers are big-endian, like raft-boltdb's. raft-wal's
 * are little-endian, and nothing marks a value as a number, so there each value of eight bytes must
 * be declared.
 */
import { isUtf8 } from 'node:buffer';

import { fail } from '../../../core/errors.ts';
import type { RaftMeta } from '../../contracts.ts';
import { externalSnapshotsKey, normaliseVote, rawVoteKeys, sameVote } from '../../meta-rules.ts';
import { sideFilePrefix } from '../../side-files.ts';
import { maxKeyBytes } from './bbolt/pages.ts';
import type { StoreFormat } from './raft-store.ts';
import { escapedKey, type RaftUri } from './raft-uri.ts';
import { sideFileProblem, type SideFiles } from './side-files.ts';
import type { StableKeys } from './stable-file.ts';

const hexPrefix = 'hex:';
const external = Buffer.from('external');

/** With room to spare below the size at which a bucket is taken for damaged. */
const maxStableBytes = 8 * 1024 * 1024;

export interface StoredMeta {
  readonly keys: StableKeys;
  readonly sideFiles: SideFiles;
  /** As in the note. */
  readonly voteIsOpen: boolean;
}

export interface MetaPlace {
  readonly format: StoreFormat;
  readonly uri: RaftUri;
}

/**
 * Builds the Raft metadata from the stored keys and side files.
 * @throws `uri.undeclared-key`, `data.corrupt`
 */
export function metaOf(place: MetaPlace, { keys, sideFiles, voteIsOpen }: StoredMeta): RaftMeta {
  const auxiliary = new Map<string, Uint8Array>();
  for (const [key, value] of keys) {
    const text = keyText(Buffer.from(key, 'latin1'));
    auxiliary.set(text, inOtherOrder(place, text, value));
  }
  for (const [name, bytes] of sideFiles) auxiliary.set(sideFilePrefix + name, bytes);
  if (place.uri.hasExternalSnapshots) auxiliary.set(externalSnapshotsKey, external);
  const derived = termAndVote(auxiliary);
  if (derived === null) {
    const file = `${place.uri.directory}/${place.format.lockedFile}`;
    throw fail('data.corrupt', { file, offset: 0, reason: 'its stable keys have an invalid term' });
  }
  return { term: derived.term, votedFor: voteIsOpen ? null : derived.votedFor, auxiliary };
}

/**
 * What to store, so that {@link metaOf} gives `meta`.
 * @throws `limit.exceeded`, `uri.undeclared-key`, `uri.snapshots-differ`
 */
export function storedMetaOf(place: MetaPlace, meta: RaftMeta): StoredMeta {
  const beyond = (what: string, limit: string, actual: string) =>
    fail('limit.exceeded', { family: place.format.name, what, limit, actual });
  const derived = termAndVote(meta.auxiliary);
  const isVote = meta.votedFor === null || sameVote(meta.votedFor, derived?.votedFor ?? null);
  if (derived?.term !== meta.term || !isVote) {
    const actual = 'another Raft library has written this state';
    throw beyond('the term and the vote', "those of hashicorp/raft's stable keys", actual);
  }
  requireSameSnapshots(place.uri, meta);
  const keys = new Map<string, Buffer>();
  const sideFiles = new Map<string, Buffer>();
  let bytes = 0;
  for (const [text, given] of meta.auxiliary) {
    if (text === externalSnapshotsKey) continue;
    const value = Buffer.from(given);
    if (text.startsWith(sideFilePrefix)) {
      sideFiles.set(text.slice(sideFilePrefix.length), value);
      continue;
    }
    const isHex = text.startsWith(hexPrefix);
    const key = isHex ? Buffer.from(text.slice(hexPrefix.length), 'hex') : Buffer.from(text);
    if (keyText(key) !== text || key.length === 0 || key.length > maxKeyBytes) {
      throw beyond('a stable key', `1 to ${maxKeyBytes} bytes`, JSON.stringify(text.slice(0, 100)));
    }
    keys.set(key.toString('latin1'), inOtherOrder(place, text, value));
    bytes += key.length + value.length + 100;
  }
  if (bytes > maxStableBytes)
    throw beyond('the stable keys', `at most ${maxStableBytes} bytes`, `${bytes}`);
  const problem = sideFileProblem(sideFiles);
  if (problem !== null) throw beyond('side files', 'small and plainly named', problem);
  return { keys, sideFiles, voteIsOpen: meta.votedFor === null && derived.votedFor !== null };
}

function requireSameSnapshots({ instance, hasExternalSnapshots }: RaftUri, meta: RaftMeta): void {
  const declared = meta.auxiliary.get(externalSnapshotsKey);
  const isSame = hasExternalSnapshots ? declared && external.equals(declared) : !declared;
  if (isSame === true) return;
  const [has, lacks] = hasExternalSnapshots ? ['it', 'its source'] : ['its source', 'it'];
  throw fail('uri.snapshots-differ', { instance, has, lacks });
}

/** Reads the term and the vote. Null if a term is not a number that a state can have. */
function termAndVote(auxiliary: RaftMeta['auxiliary']): Omit<RaftMeta, 'auxiliary'> | null {
  const [current, voted] = [rawVoteKeys.currentTerm, rawVoteKeys.lastVoteTerm].map((key) => {
    const value = auxiliary.get(key);
    if (value === undefined || value.length === 0) return 0n;
    return value.length === 8 ? Buffer.from(value).readBigInt64BE() : -1n;
  }) as [bigint, bigint];
  if (current < 0n || voted < 0n) return null;
  const term = current > 0n ? current : 1n;
  const candidate = auxiliary.get(rawVoteKeys.lastVoteCandidate) ?? null;
  return { term, votedFor: voted === term ? normaliseVote(candidate) : null };
}

/**
 * Writes a key as text. A key that is not text, or that looks like a reserved name, is written in
 * hexadecimal.
 */
function keyText(key: Buffer): string {
  const text = key.toString('utf8');
  const isReserved =
    text.startsWith(hexPrefix) || text.startsWith(sideFilePrefix) || text === externalSnapshotsKey;
  return isUtf8(key) && !isReserved ? text : hexPrefix + key.toString('hex');
}

/** Converts the byte order from stored to canonical, or back. */
function inOtherOrder({ format, uri }: MetaPlace, key: string, value: Buffer): Buffer {
  if (!format.isLittleEndian || value.length !== 8) return value;
  const isNumber = uri.isNumber.get(key);
  if (isNumber !== undefined) return isNumber ? Buffer.from(value).swap64() : value;
  throw fail('uri.undeclared-key', { instance: uri.instance, key: escapedKey(key) });
}
