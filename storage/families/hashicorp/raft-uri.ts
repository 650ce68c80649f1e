/**
 * `boltdb://<directory>` and `wal://<directory>`, with options that say what the files cannot:
 *
 *     ?snapshots=external     the program keeps its snapshot elsewhere, as Vault does
 *     ?numbers=key,key        these stable keys hold numbers
 *     ?bytes=key,key          these stable keys hold bytes, even if there are eight of them
 *     ?time=short, ?time=long the program reads this time format, whatever the files show
 */
import { fail } from '../../../core/errors.ts';
import type { InstanceUris } from '../../contracts.ts';
import { rawVoteKeys } from '../../meta-rules.ts';
import type { TimeFormat } from '../../time-format.ts';
import { absolutePath, parseUri } from '../../uris/instance-uris.ts';

export interface RaftUri {
  /** As it was given, for messages. */
  readonly instance: string;
  readonly directory: string;
  /** The options as they were given, with their "?"; or empty. */
  readonly query: string;
  readonly hasExternalSnapshots: boolean;
  /** For each declared stable key, whether it holds a number. */
  readonly isNumber: ReadonlyMap<string, boolean>;
  readonly timeFormat?: TimeFormat;
}

/** hashicorp/raft's own keys, and the one by which a Vault node knows that it was removed. */
const knownKeys: ReadonlyMap<string, boolean> = new Map([
  [rawVoteKeys.currentTerm, true],
  [rawVoteKeys.lastVoteTerm, true],
  [rawVoteKeys.lastVoteCandidate, false],
  ['removed', true],
]);

/** @throws `uri.invalid` */
export function parseRaftUri({ log: uri, meta, snapshot }: InstanceUris): RaftUri {
  const invalid = (reason: string) => fail('uri.invalid', { uri, reason });
  if (meta !== uri || snapshot !== uri) {
    throw invalid('log, metadata and snapshot share one directory, so use one URI');
  }
  const [, path = '', query = ''] = /^([^?]*)(.*)$/s.exec(parseUri(uri).parameter) ?? [];
  if (path.trim() === '') throw invalid('it has no path');
  const isNumber = new Map(knownKeys);
  let hasExternalSnapshots = false;
  let timeFormat: TimeFormat | undefined;
  for (const option of query.slice(1).split('&').filter(Boolean)) {
    const [, name, keys = ''] = /^(numbers|bytes)=(.+)$/s.exec(option) ?? [];
    if (option === 'snapshots=external') hasExternalSnapshots = true;
    else if (option === 'time=short' || option === 'time=long') {
      if (timeFormat !== undefined) throw invalid('it has two "time" options');
      timeFormat = option === 'time=short' ? 'short' : 'long';
    } else if (name === undefined) {
      throw invalid(
        `"${option}" is none of snapshots=external, time=short, time=long, numbers=KEY,… and bytes=KEY,…`,
      );
    }
    for (const key of name === undefined ? [] : keys.split(',').map(unescaped)) {
      if (isNumber.get(key) === (name !== 'numbers')) {
        throw invalid(`the key "${key}" cannot hold both a number and bytes`);
      }
      isNumber.set(key, name === 'numbers');
    }
  }
  return {
    instance: uri,
    directory: absolutePath(path),
    query,
    hasExternalSnapshots,
    isNumber,
    ...(timeFormat && { timeFormat }),
  };
}

/** A key as an option names it. */
export function escapedKey(key: string): string {
  return encodeURIComponent(key).replaceAll('%2F', '/').replaceAll('%3A', ':');
}

function unescaped(key: string): string {
  try {
    return decodeURIComponent(key);
  } catch {
    return key;
  }
}
