/**
 * What the result of each step says in its `info`. The names are stored in records, journals and
 * histories. A step writes them with `satisfies StepFacts[phase]`, and all code reads them through
 * this file, so the compiler checks both ends. Pure.
 *
 * Every fact is optional, because a step that ends early, or ran in an earlier release, lacks it.
 */
import type { Phase } from '../phases.ts';
import type { Loss } from './losses.ts';
import type { TrimTime } from './space-budget.ts';

/** The facts that any step may have. A state is an outline as JSON (CUT-12). */
interface CommonFacts {
  reason: string;
  /** What the step found at its site, and did not refuse (SITE-1). */
  warning: string;
  sourceState: string;
  targetState: string;
  /** The state of each copy whose own writes were given up, one on each line (CUT-26). */
  givenUp: string;
  /** Live: how long the writers were held for this step, in all of its attempts. */
  heldMs: number;
  /** Live: since when the storage host counts the pauses of the replica, and their sum. */
  hostSince: string;
  hostHeldMs: number;
  /** Live: the storage host's alarms after the step, one on each line. */
  alarms: string;
}

interface Range {
  firstIndex: string;
  lastIndex: string;
}

interface Comparison extends Range {
  /** The proof's digest, and its file in `proofs/`. */
  proof: string;
  file: string;
}

interface Validation extends Comparison {
  /** When the step finished reading the source, if the source was read last. */
  sourceReadMs: number;
  /** The size and time of each `vault.db` when it was read, and the old one's last transaction. */
  oldVaultDb: string;
  newVaultDb: string;
  vaultDbTransaction: string;
  vaultDbDigest: string;
  /** Stopped: the hash of both copies' metadata before they were read, and when the read ended. */
  fingerprint: string | null;
  provenMs: number;
}

interface Search {
  holders: string;
  mayNotLook: string;
}

interface Cutover {
  primary: string;
  /** How long the writers of a live replica waited. */
  pauseMs: number;
}

interface PlacedVaultDb {
  /** Which `vault.db` is at the path. */
  vaultDb: 'old' | 'new';
  /** Present only for a compacted file. */
  vaultDbInode: string;
  vaultDbBytes: number;
}

interface Saving {
  /** The size of the old files minus the size of the new files. */
  savedBytes: number;
  /**
   * The disk space of the old and of the new files at the cutover, with `vault.db` if it was
   * compacted.
   */
  bytesBefore: number;
  bytesAfter: number;
}

interface Trim {
  trim: TrimTime;
  /** What a trim before the copy has freed. */
  trimmedBytes: number;
}

/**
 * How much the agent has seen of a started node (SITE-18). `node`: the node serves, on storage that
 * the agent cannot see. `copy`: the node has the copy open. `member`: the node also has its former
 * identity.
 */
export type Sighting = 'nothing' | 'node' | 'copy' | 'member';

interface Seen {
  seen: Sighting;
}

interface Room {
  /** Free space and the source's free pages, from which the soak's low mark follows (SPACE-6). */
  roomBytes: number;
  /** Why the disk is low; null if the disk is only nearly low, and absent otherwise. */
  lowSpace: string | null;
  mayTrim: boolean;
}

/**
 * The facts of each phase. A phase is listed if code reads its facts. The facts of the other phases
 * are only for people.
 */
interface FactsByPhase {
  stop: {
    /** The site's checks could have refused this stop, so they may refuse later steps too. */
    siteChecked: true;
    /**
     * The adapter answered before the stop and not after it, so the adapter reaches this very node.
     */
    fellSilent: true;
    /**
     * The agent's reading of the node's unit agreed with the running server, and so can be trusted.
     */
    isForeseen: true;
    /** The node's id and commit index, as the node reported them before the stop. */
    raftId: string;
    commitIndex: string;
  };
  look: Search;
  mirror: { mirror: string; digestVersion: number };
  copy: Range & { place: string; digestVersion: number } & Trim;
  validate: Validation;
  /** `readingMs` is how long the step's read took, which does not count as a wait. */
  'digest-again': { digest: string | null; readingMs: number };
  /** Only a live cutover has sizes. */
  swap: Cutover & Saving;
  /** The copy's log URI, the tag that it was parked under, and its stamp. */
  admit: { admitted: string; from: string; generation: number } & Saving & PlacedVaultDb;
  probe: Room & Seen;
  'probe-back': Seen;
  /**
   * `source` is `deleted`, `not found`, or the path where the source is kept. Earlier agents did
   * not check the survivor. The sizes are those of the cutover, unless the compacted `vault.db` has
   * been replaced.
   */
  finalize: { source: string; survivor: 'good' | 'doubtful' } & Saving;
  /** Where the target is parked. Null if the target's disk could not be written. */
  'rollback-fence': { parkedUnder: string | null };
  'rollback-look': Search;
  /**
   * The target's digest, and whether both copies hold the proven state. A copy back names the tag
   * of the source that it sets aside.
   */
  'rollback-digest': {
    digest: string | null;
    equal: boolean;
    reversalInto: string;
    sourceTag: string;
  };
  'rollback-swap': Cutover;
  /** The target's tag, in the field that names what became of the target. */
  discard: { parked: string; discarded: string; kept: string };
}

export type StepFacts = {
  readonly [P in Phase]: Readonly<
    Partial<CommonFacts & (P extends keyof FactsByPhase ? FactsByPhase[P] : unknown)>
  >;
};

/** The facts of a decision. A decision is stored as a result of the phase in which it was made. */
export interface DecisionFacts {
  readonly decision: 'rollback' | 'forward-again' | 'accept' | 'adopt';
  readonly by: string;
  readonly reason: string;
  readonly accepted?: Loss;
}

interface StoredResult {
  readonly did: Phase;
  readonly info: object;
}

/** Reads the decision in a stored result. Null for the result of a step. */
export function decisionIn({ info }: StoredResult): DecisionFacts | null {
  return 'decision' in info ? (info as DecisionFacts) : null;
}

/**
 * Reads the facts in a stored result. Null unless the result is that of a step of one of these
 * phases.
 */
export function factsOf<P extends Phase>(result: StoredResult, ...of: P[]): StepFacts[P] | null {
  const isMeant = of.some((phase) => phase === result.did) && decisionIn(result) === null;
  return isMeant ? result.info : null;
}

/**
 * Whether the `stop` step has a result. If not, the node may still serve in every phase of a
 * rollback.
 */
export function hasStoppedNode(results: readonly StoredResult[]): boolean {
  return results.some((result) => factsOf(result, 'stop') !== null);
}

export function commonFactsOf({ info }: StoredResult): Readonly<Partial<CommonFacts>> {
  return info;
}
