/** The versions of a database's format, which its `format` record names. */
import { dirname } from 'node:path';

import { fail } from '../../core/errors.ts';
import { refuseNewerFormat } from '../files/format-name.ts';
import type { ProcessLayout } from './process-layout.ts';

export interface FormatVersions {
  /** Name and URI scheme. */
  readonly name: string;
  readonly formatVersion: string;
  /**
   * Formats that can also be opened. The first opening for writing upgrades them to the current
   * one.
   */
  readonly earlierVersions?: readonly string[];
  /**
   * The version of a database that has had a large entry, in pieces (large-entries.ts). Defaults to
   * the normal version.
   */
  readonly piecesVersion?: string;
  /**
   * The version of a database whose snapshot has had unlisted or absent files. Defaults
   * to the version for pieces, which suits a family whose readers have always
   * known such snapshots.
   */
  readonly listingVersion?: string;
  /**
   * If present, the version of new databases, whose store has `lastChunk` (numbered-chunks.ts). It
   * includes the two above. Existing databases keep their version until they are converted.
   */
  readonly numberedVersion?: string;
  readonly processLayout?: ProcessLayout;
}

export function formatName({ name }: FormatVersions, version: string): string {
  return `quorumshift-${name}/${version}`;
}

export function formatRecord(versions: FormatVersions, version: string): Map<string, Buffer> {
  return new Map([['format', Buffer.from(formatName(versions, version))]]);
}

/** How a database of this version is written. */
export function writingOf(versions: FormatVersions, version: string) {
  const { formatVersion, piecesVersion = formatVersion, listingVersion = piecesVersion } = versions;
  const isNumbered = [versions.numberedVersion, versions.processLayout?.version].includes(version);
  return {
    isNumbered,
    piecesFormat: formatRecord(versions, isNumbered ? version : piecesVersion),
    listingFormat: formatRecord(versions, isNumbered ? version : listingVersion),
  };
}

/** The record that replaces one of `earlierVersions`; empty for any other version. */
export function upgradeOf(versions: FormatVersions, version: string): Map<string, Buffer> {
  const isEarlier = versions.earlierVersions?.includes(version) === true;
  return isEarlier ? formatRecord(versions, versions.formatVersion) : new Map<string, Buffer>();
}

/** @throws `format.newer`, `instance.misnamed`, `data.corrupt` */
export function versionIn(
  versions: FormatVersions,
  found: { records: ReadonlyMap<string, Buffer>; file: string; instance: string },
): string {
  const { records, file, instance } = found;
  const { earlierVersions = [], formatVersion, piecesVersion, listingVersion } = versions;
  const later = [
    piecesVersion,
    listingVersion,
    versions.numberedVersion,
    versions.processLayout?.version,
  ];
  const known = [...earlierVersions, formatVersion, ...later].filter((one) => one !== undefined);
  const format = records.get('format')?.toString('utf8') ?? 'none';
  refuseNewerFormat(file, { format }, formatName(versions, known.at(-1) ?? formatVersion));
  const version = known.find((one) => format === formatName(versions, one));
  if (version !== undefined) return version;
  const [, other] = /^quorumshift-([a-z][a-z0-9+.-]*)\/\w+$/.exec(format) ?? [];
  if (other !== undefined && other !== versions.name) {
    throw fail('instance.misnamed', { instance, actual: `${other}://${dirname(file)}` });
  }
  const reason = `its format is ${format} instead of ${formatName(versions, versions.numberedVersion ?? formatVersion)}`;
  throw fail('data.corrupt', { file, offset: 0, reason });
}
