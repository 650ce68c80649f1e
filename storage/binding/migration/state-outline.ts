/**
 * The few numbers that show whether a replica's state has moved forward or back (CUT-12). Steps
 * keep an outline in their result, as JSON text.
 */
import { createHash } from 'node:crypto';

import type { Instance } from '../../contracts.ts';
import { termAt } from '../../entry-batch.ts';
import { isOnDisk, latestTree, pathsThatAre } from '../../snapshots/snapshot-listing.ts';

export interface StateOutline {
  readonly firstIndex: bigint;
  readonly lastIndex: bigint;
  /** The term of the last entry, or of the snapshot if that reaches further; 0 without either. */
  readonly lastTerm: bigint;
  /** 0 without a snapshot. */
  readonly snapshotIndex: bigint;
  /** How many files the snapshot lists that are not on disk; absent for none. */
  readonly absentFiles?: bigint;
  /** How many listed files, or files in listed directories, are on disk. Older outlines lack it. */
  readonly listedFiles?: bigint;
  /** For an empty log, the end of the snapshot that the program keeps elsewhere, if it is known. */
  readonly externalIndex?: bigint;
  readonly term: bigint;
  /** As text if it is short and printable, else its hash. */
  readonly vote: string | null;
}

/** Reads the last entry only, and the names in the snapshot. */
export async function outlineOf(instance: Instance): Promise<StateOutline> {
  const { firstIndex, lastIndex, meta, snapshot } = instance.state();
  const { externalIndex } = instance;
  const snapshotIndex = snapshot?.lastIncludedIndex ?? 0n;
  let lastTerm = snapshot?.lastIncludedTerm ?? 0n;
  if (lastIndex >= firstIndex && lastIndex > snapshotIndex) {
    for await (const batch of instance.read(lastIndex, lastIndex)) lastTerm = termAt(batch, 0);
  }
  const vote = meta.votedFor && voteText(meta.votedFor);
  const files = (await latestTree(instance))?.files ?? [];
  const listedFiles = BigInt(files.filter((file) => !file.listing && isOnDisk(file)).length);
  const outline = {
    firstIndex,
    lastIndex,
    lastTerm,
    snapshotIndex,
    listedFiles,
    ...(lastIndex < firstIndex && externalIndex !== undefined && { externalIndex }),
    term: meta.term,
    vote,
  };
  const absent = pathsThatAre('absent', files);
  return absent.length === 0 ? outline : { ...outline, absentFiles: BigInt(absent.length) };
}

function voteText(vote: Uint8Array): string {
  const text = Buffer.from(vote).toString('latin1');
  if (/^[!-~]{1,64}$/.test(text)) return text;
  return `sha256 ${createHash('sha256').update(vote).digest('hex').slice(0, 16)}`;
}

/**
 * Describes what `now` has lost compared with `before`; null if Raft could have led from one to the
 * other.
 */
export function regression(now: StateOutline, before: StateOutline): string | null {
  if (now.term < before.term) return `its term is ${now.term}, but was ${before.term}`;
  if (now.term === before.term && before.vote !== null && now.vote !== before.vote) {
    return `its vote in term ${now.term} is no longer for ${before.vote}`;
  }
  // A new leader may replace the end of a log by fewer entries of its own term.
  if (reachOf(now, before) < endOf(before) && now.lastTerm <= before.lastTerm) {
    return `it ends at index ${endOf(now)}, but ended at ${endOf(before)}`;
  }
  // A service that has listed absent files before may list more of them in its next snapshot.
  const [absent, wereAbsent] = [now.absentFiles ?? 0n, before.absentFiles ?? 0n];
  if (absent > wereAbsent && (wereAbsent === 0n || now.snapshotIndex === before.snapshotIndex)) {
    return `${absent - wereAbsent} of the files that its snapshot lists are missing`;
  }
  const lost = (before.listedFiles ?? 0n) - (now.listedFiles ?? before.listedFiles ?? 0n);
  if (lost > 0n && now.snapshotIndex === before.snapshotIndex) {
    return `${lost} of the files of its snapshot are missing`;
  }
  return null;
}

/** Whether a node has written to it since `before`, and it has lost nothing. */
export function isAhead(now: StateOutline, before: StateOutline): boolean {
  const hasMore =
    reachOf(now, before) > endOf(before) ||
    now.lastTerm > before.lastTerm ||
    now.snapshotIndex > before.snapshotIndex ||
    now.term > before.term ||
    now.vote !== before.vote;
  return hasMore && regression(now, before) === null;
}

/** Raft's rule: the later last term wins, then the longer log. The term and vote break a tie. */
export function isNewerLog(one: StateOutline, other: StateOutline): boolean {
  // A log that is empty beside an external snapshot shows no term.
  const haveTerms = one.lastTerm > 0n && other.lastTerm > 0n;
  if (haveTerms && one.lastTerm !== other.lastTerm) return one.lastTerm > other.lastTerm;
  if (endOf(one) !== endOf(other)) return endOf(one) > endOf(other);
  return one.term === other.term ? one.vote !== null && other.vote === null : one.term > other.term;
}

/**
 * A node may empty its log when it receives a snapshot. If it keeps that elsewhere, it counts only
 * for a log that has been emptied since `before`, because it also advances beside a parked copy.
 */
function reachOf(now: StateOutline, before: StateOutline): bigint {
  const { externalIndex = 0n } = before.lastIndex < before.firstIndex ? {} : now;
  return externalIndex > endOf(now) ? externalIndex : endOf(now);
}

export function endOf({ lastIndex, snapshotIndex }: StateOutline): bigint {
  return lastIndex > snapshotIndex ? lastIndex : snapshotIndex;
}

/** For people. */
export function outlineText(outline: StateOutline): string {
  const { firstIndex, lastIndex, lastTerm, snapshotIndex, term, vote } = outline;
  return [
    lastIndex < firstIndex
      ? 'no entries'
      : `entries ${firstIndex}..${lastIndex} (last term ${lastTerm})`,
    snapshotIndex === 0n ? 'no snapshot' : `snapshot ${snapshotIndex}`,
    `term ${term}`,
    vote === null ? 'no vote' : `vote for ${vote}`,
  ].join(', ');
}

export function outlineToJson({ vote, ...numbers }: StateOutline): string {
  const texts = Object.entries(numbers).map(([name, value]) => [name, String(value)] as const);
  return JSON.stringify({ ...Object.fromEntries(texts), vote });
}

/** @param json from {@link outlineToJson}, by way of the record, which has a checksum */
export function outlineFromJson(json: string): StateOutline {
  const revive = (name: string, value: unknown) =>
    typeof value === 'string' && name !== 'vote' ? BigInt(value) : value;
  return JSON.parse(json, revive) as StateOutline;
}
