/** Decides which side of a pair has the current version of a side file (CUT-23). Pure. */
import { versionOf, type LedgerEntry } from '../../storage/binding/record/side-file-ledger.ts';
import { isSameContent } from '../../storage/side-files.ts';

export interface Version {
  /** The log URI of the side. */
  readonly side: string;
  /** Undefined if the side lacks the file. */
  readonly bytes: Buffer | undefined;
}

/**
 * Returns the version that both sides should have, or null if both have changed. A removal counts
 * only on the side where the file was written. A copy that is missing is made again.
 */
export function newerVersion(
  source: Version,
  target: Version,
  entry: LedgerEntry | undefined,
): Version | null {
  const [original, copy] = entry?.origin === target.side ? [target, source] : [source, target];
  if (isSameContent(original.bytes, copy.bytes) || copy.bytes === undefined) return original;
  if (isCopy(copy.bytes, entry)) return original;
  const isUnchanged =
    original.bytes === undefined || versionOf(original.bytes) === entry?.copies.at(-1);
  return isUnchanged ? copy : null;
}

/** Whether these bytes were carried from the file's origin. */
export function isCopy(bytes: Buffer, entry: LedgerEntry | undefined): boolean {
  return entry?.copies.includes(versionOf(bytes)) === true;
}
