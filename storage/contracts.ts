/**
 * The storage contract: what every family implements and everything above it relies on.
 *
 * - Indexes and terms are signed 64-bit, as `bigint`.
 * - A resolved promise means durable, unless a method says otherwise.
 * - An instance serialises its mutations; reads may run beside them and see the state before or
 *   after.
 */
import type { EntryBatch } from './entry-batch.ts';
import type { ExternalDatabase } from './external-database.ts';
import type { FileLayer } from './files/file-layer.ts';
import type { TimeFormat } from './time-format.ts';
import type { Trimming } from './trimming.ts';

/** Opaque values that a Raft library needs back; keys are UTF-8 text. */
export type Auxiliary = ReadonlyMap<string, Uint8Array>;

/**
 * A node's term, vote and auxiliary data. `votedFor` has the vote's bytes as given, or is null for
 * no vote (an empty one, or braft's ANY peer).
 */
export interface RaftMeta {
  readonly term: bigint;
  readonly votedFor: Uint8Array | null;
  readonly auxiliary: Auxiliary;
}

/** A change of metadata; what is absent stays. In `auxiliary`, null removes the key. */
export interface MetaUpdate {
  readonly term?: bigint;
  readonly votedFor?: Uint8Array | null;
  readonly auxiliary?: ReadonlyMap<string, Uint8Array | null>;
}

export interface SnapshotMeta {
  readonly lastIncludedIndex: bigint;
  readonly lastIncludedTerm: bigint;
  /** The peers of the snapshot's Raft configuration, as texts exactly as they are stored. */
  readonly peers: readonly string[];
  readonly oldPeers: readonly string[];
  readonly auxiliary: Auxiliary;
}

/**
 * One file of a snapshot's tree. `path` is relative, UTF-8, "/"-separated. `userMeta` is opaque to
 * everyone but the family it came from (braft: the serialized LocalFileMeta); null when absent.
 */
export interface SnapshotFile {
  readonly path: string;
  readonly bytes: number;
  readonly userMeta: Uint8Array | null;
  /**
   * Set where the Raft library's list and the tree disagree (FAM-9). `unlisted`: a file or an empty
   * directory that is neither listed nor inside a listed directory; its path has no empty or "."
   * parts, and it has no `userMeta`. `absent`: a listed name with nothing on disk, and no bytes.
   */
  readonly listing?: 'unlisted' | 'absent';
}

/** What a writer needs to know of a file besides its bytes. */
export type SnapshotFileName = Omit<SnapshotFile, 'bytes'>;

/** A snapshot's tree, as far as it is known without reading its files. */
export interface SnapshotSurvey {
  /** The snapshot's files, sorted by the bytes of `path`. */
  readonly files: readonly SnapshotFile[];
  /** Describes, with its full path, anything that no family can store, such as a socket. */
  readonly unsupported: readonly string[];
  /** Paths of files that another process still writes, as through a hard link to its live data. */
  readonly changing: readonly string[];
}

/** Where the bytes of a snapshot's file come from. A writer may use it to save work. */
export interface FileOrigin {
  /** A file that holds exactly these bytes. */
  readonly path: string;
  /**
   * The file's checksum, as hashicorp/raft writes it. The bytes end with an error unless they match
   * it.
   */
  readonly crc64?: string;
}

/** A snapshot that stays readable until closed, whatever is published meanwhile (LOG-7). */
export interface SnapshotReader {
  readonly meta: SnapshotMeta;
  /** The snapshot's files, sorted by the bytes of `path`. */
  readonly files: readonly SnapshotFile[];
  /**
   * What no copy can carry, as in {@link SnapshotSurvey}. It is not among `files`, so a copy or
   * export must refuse.
   */
  readonly unsupported?: readonly string[];
  /** Directory that holds the tree on disk, or null (memory). */
  readonly treePath: string | null;
  /**
   * The file's bytes in order, in pieces of at most 1 MiB.
   * @throws `snapshot.file-missing`
   */
  read(path: string): AsyncIterable<Buffer>;
  origin?(path: string): FileOrigin;
  close(): Promise<void>;
}

/** A snapshot made durable but not published; give it to {@link Instance.apply}, or abort it. */
export interface PreparedSnapshot {
  readonly meta: SnapshotMeta;
  abort(): Promise<void>;
}

/**
 * A snapshot that was prepared under a tag before this opening, and neither published nor aborted.
 */
export interface FoundSnapshot extends PreparedSnapshot {
  readonly tag: string;
  /** The snapshot's files, sorted by the bytes of `path`. */
  readonly files: readonly SnapshotFile[];
}

/**
 * Writes a snapshot's tree. One writer at a time for an instance. A failed sync poisons the
 * instance (LOG-8); any other failure concerns this snapshot alone.
 */
export interface SnapshotWriter {
  /** Whether it stores `listing`. Otherwise it is never given a file that has one. */
  readonly keepsListing?: boolean;
  /**
   * Adds one file; its bytes are durable after {@link prepare}.
   * @throws `snapshot.invalid-path` for a name outside the tree or given twice
   */
  file(
    file: SnapshotFileName,
    bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    origin?: FileOrigin,
  ): Promise<void>;
  /**
   * Makes everything written durable, without publishing it. With a tag it outlives this opening:
   * the next one finds it ({@link SnapshotStorage.found}). Without one the next opening removes it.
   * @param tag 1 to 64 of A-Z a-z 0-9 . _ -, used once
   */
  prepare(tag?: string): Promise<PreparedSnapshot>;
  /** Removes everything written. */
  abort(): Promise<void>;
}

export interface SnapshotStorage {
  /** The published snapshot, opened; null when there is none. */
  latest(): Promise<SnapshotReader | null>;
  begin(meta: SnapshotMeta): Promise<SnapshotWriter>;
  /**
   * The snapshots that a crash left prepared under tags (DUAL-7). They must be published or aborted
   * before the next {@link begin}. Empty for an instance that is open read-only.
   */
  found(): Promise<readonly FoundSnapshot[]>;
}

/** What a replica would see after a restart. Empty log: `lastIndex === firstIndex - 1n`. */
export interface DurableState {
  readonly firstIndex: bigint;
  readonly lastIndex: bigint;
  readonly meta: RaftMeta;
  readonly snapshot: SnapshotMeta | null;
}

/**
 * One acknowledged change (LOG-1). Its parts become durable in the order: snapshot, reset,
 * truncate, term and vote, entries, other metadata; or all at once.
 */
export interface Mutation {
  readonly snapshot?: PreparedSnapshot;
  /** The log becomes empty at `[reset, reset - 1]`. */
  readonly reset?: bigint;
  readonly truncate?: { readonly firstKept: bigint } | { readonly lastKept: bigint };
  /** Contiguous batches; the first entry's index is `after + 1` (LOG-4). */
  readonly entries?: { readonly after: bigint; readonly batches: readonly EntryBatch[] };
  readonly meta?: MetaUpdate;
}

export interface ReadOptions {
  /**
   * A batch holds at most this many bytes of canonical entries, except for a single larger entry.
   */
  readonly maxBytes?: number;
  /**
   * Allows the reuse of buffers. The reader is done with each batch before it requests the one
   * after the next, so its memory may then be reused. Otherwise a batch keeps its bytes.
   */
  readonly passing?: boolean;
  /**
   * Lets the instance skip the check of payloads in a batch that has their `statedCrc32c`. The
   * reader then compares them with the same bytes, which are checked elsewhere. Everything else is
   * still checked.
   */
  readonly statesPayloads?: boolean;
}

/** One replica's durable state in one family. */
export interface Instance {
  readonly uris: InstanceUris;
  readonly family: string;
  /** The state as of the last acknowledged mutation. Cheap; no I/O. */
  state(): DurableState;
  /**
   * Entries `from..to` inclusive, verified, in order.
   * @throws `log.out-of-range`, `data.corrupt`
   */
  read(from: bigint, to: bigint, options?: ReadOptions): AsyncIterable<EntryBatch>;
  /**
   * Applies one mutation; durable when resolved. A refusal (LOG-2 to LOG-7) changes nothing; any
   * other failure poisons the instance (LOG-8).
   * @throws the `log.*`, `meta.*`, `snapshot.*` refusals, `limit.exceeded`, `instance.poisoned`
   */
  apply(mutation: Mutation): Promise<void>;
  readonly snapshots: SnapshotStorage;
  /** Anything that a reader of this state should know but that does not stop it. */
  readonly warnings: readonly string[];
  /**
   * What a node would lose or misread if it started here, such as a log without `log_meta`. A
   * migration refuses it. A record that a crash has torn at the end of the log is only a warning,
   * because a node starts without it.
   */
  readonly hazards: readonly string[];
  /**
   * The last entry in the snapshot that the program keeps elsewhere, if that is known. It is no
   * part of the state, because all copies of the replica share that snapshot.
   */
  readonly externalIndex?: bigint | undefined;
  /** Finds the time format of its program (FAM-15), which may read the log. Null if unknown. */
  readonly timeFormat?: (() => Promise<TimeFormat | null>) | undefined;
  /**
   * Makes the state show the side files that {@link Family.otherFiles} has found, and writes
   * nothing. Absent unless the family stores them as files, which a program may change at any time.
   */
  readonly noteSideFiles?: ((found: SideFiles) => Promise<void>) | undefined;
  close(): Promise<void>;
}

/**
 * An instance being filled by an import: not an instance until {@link publish}. Opening it
 * otherwise is refused (`instance.staging`). Only {@link checkpoint} and {@link publish} make
 * anything durable.
 */
export interface StagingInstance {
  readonly uris: InstanceUris;
  /**
   * The progress that the last checkpoint recorded, or null at the start. A crash discards
   * everything after that checkpoint.
   */
  readonly progress: StagingProgress | null;
  /** Whether {@link append} would compute `payloadCrc32c` itself if a batch lacks it. */
  readonly wantsPayloadCrc32c?: boolean;
  /**
   * Remembers the source's time format, durably; call it before anything else. A family that has
   * staged entries in another format starts over, and {@link progress} becomes null.
   */
  setTimeFormat?(format: TimeFormat): Promise<void>;
  /** Sets where the log begins; once, before the first {@link append}. */
  begin(firstIndex: bigint): Promise<void>;
  /**
   * Appends the next entries. Not durable before the next checkpoint. When it resolves, the caller
   * may use the batch's bytes again.
   */
  append(batch: EntryBatch): Promise<void>;
  setMeta(meta: RaftMeta): Promise<void>;
  /**
   * Begins the snapshot of the staged state. `prepare()` commits it, and a second one replaces it.
   */
  snapshot(meta: SnapshotMeta): Promise<SnapshotWriter>;
  checkpoint(progress: StagingProgress): Promise<void>;
  /** Makes everything durable, turns it into an instance in one atomic step, and closes it. */
  publish(): Promise<void>;
  /** Closes it. It stays a staging directory that can be resumed. */
  close(): Promise<void>;
}

/** JSON made by the importer, with what the family needs to return to this checkpoint. */
export interface StagingProgress {
  /** Last log index that is durable; `firstIndex - 1n` when none. */
  readonly lastIndex: bigint;
  readonly firstIndex: bigint;
  /** The importer's own data. It is opaque to the family, and has at most 64 KiB. */
  readonly note: Readonly<Record<string, unknown>>;
}

/** The small files of a program that a copy carries, by name (CUT-23). */
export type SideFiles = ReadonlyMap<string, Buffer>;

/** A file in an instance's directories that no copy would carry. */
export interface StrayFile {
  readonly path: string;
  /** Why no copy would carry the file, worded to complete a sentence that begins with the path. */
  readonly reason: string;
}

export interface OtherFiles {
  readonly sideFiles: SideFiles;
  readonly strays: readonly StrayFile[];
}

/** Addresses of one instance. `snapshot` is empty where a replica keeps none (braft allows it). */
export interface InstanceUris {
  readonly log: string;
  readonly meta: string;
  readonly snapshot: string;
  /** Names the replica where a store is shared by groups: braft's `<group>_<idx>`. */
  readonly groupId?: string;
}

/** A directory that belongs to an instance, and that a process configuration may name. */
export interface InstancePlace {
  readonly role: 'log' | 'meta' | 'snapshot' | 'all';
  /** The directory's absolute, normalised path. */
  readonly path: string;
  /** Whether other groups share it. A shared one is never fenced, moved, parked or sealed. */
  readonly shared: boolean;
}

/** What a family cannot hold; each check returns null, or a description of the problem (FAM-10). */
export interface FamilyLimits {
  readonly minIndex: bigint;
  readonly maxIndex: bigint;
  readonly maxPayloadBytes: number;
  /** Whether a NO_OP may carry a payload (braft drops it when reading). */
  readonly noOpPayload: boolean;
  /** Whether its snapshot writers store {@link SnapshotFile.listing}. */
  readonly keepsListing?: boolean;
  votedFor(bytes: Uint8Array): string | null;
  path(path: string): string | null;
  /** Whether its program can append only directly after the log's last entry. */
  readonly isGapless?: boolean;
  /** Whether it has to guess how to write entries unless it gets a time format (FAM-15). */
  readonly needsTimeFormat?: boolean;
  /**
   * Checks that a state has the form that the family requires. Present if the family holds the
   * state of one Raft library only.
   */
  readonly form?: StateForm;
}

/**
 * Checks that a state is one of a particular Raft library. Each check throws `limit.exceeded`, or
 * an error that names the missing option of the URI.
 */
export interface StateForm {
  entries(batch: EntryBatch): void;
  meta(meta: RaftMeta): void;
  snapshot(meta: SnapshotMeta): void;
}

/**
 * How an instance is opened. `create` makes a new, empty instance; `read-write` and `create` are
 * exclusive, `read-only` shared.
 */
export type OpenMode = 'read-only' | 'read-write' | 'create';

export interface OpenContext {
  readonly files: FileLayer;
  /**
   * Announces that the opener reads the whole log next, as an export, a copy and a validation do.
   * Checks of what it will read may then wait until it is read, so that nothing is read twice. They
   * refuse with the same errors. It applies only to the mode `read-only`.
   */
  readonly readsAll?: boolean;
  /**
   * Announces that it is a new copy, which is read for its proof. A family then also checks the
   * parts of its files that only the program relies on. It applies only to the mode `read-only`.
   */
  readonly isCopy?: boolean;
  /**
   * Asks for those checks of `isCopy` that every healthy instance passes, even after a crash. The
   * parts that are not read are not checked.
   */
  readonly isAudited?: boolean;
  /** Opens it despite files that no copy would carry, if the program ignores them too. */
  readonly skipsStrayFiles?: boolean;
  /**
   * Announces that a program may be writing the files, so an unfinished write is not damage. It
   * applies only to the mode `read-only`.
   */
  readonly peeks?: boolean;
  /** What {@link Family.checkAhead} has found; opaque to everyone but the family. */
  readonly checked?: Map<string, unknown>;
}

export interface StateOnDisk extends DurableState {
  /** The term of the last entry; 0 in an empty log. */
  readonly lastTerm: bigint;
}

export interface PeekedState extends Pick<Instance, 'warnings' | 'hazards' | 'externalIndex'> {
  readonly state: DurableState;
}

/** How a Raft process comes to open a database of Quorumshift's by itself (FAM-13). */
export interface InProcessFormat {
  /** What the process must announce, such as `quorumshift-rocksdb/7`. */
  readonly format: string;
  /** Makes the next opening quick, while the instance is open and being written. */
  flush(instance: Instance): Promise<void>;
  /**
   * Converts a closed instance, unless it has the format. After a crash or a failure it has the
   * same state, in either format.
   * @throws as {@link Family.open}; `limit.exceeded` or `snapshot.*` if its snapshot does not fit
   */
  convert(uris: InstanceUris, context: OpenContext): Promise<void>;
}

/** One way to keep durable Raft state. Added by one module and one registration (FAM-6). */
export interface Family {
  readonly name: string;
  /** URI schemes; the first is the one it writes. */
  readonly schemes: readonly string[];
  readonly formatVersion: string;
  readonly limits: FamilyLimits;
  /** The limits of one instance, if they depend on the options of its URI. */
  limitsAt?(uris: InstanceUris): FamilyLimits;
  /**
   * Whether {@link expand} is given the options at the end of a URI. Otherwise they are dropped.
   */
  readonly readsOptions?: boolean;
  /**
   * The names that an instance has in its one directory, apart from those that begin with
   * `quorumshift`. It ignores any other file there, so no copy carries that. Absent if the family
   * has several directories, or does not ignore other files.
   */
  readonly ownNames?: readonly string[];
  /**
   * Lists what else is in the instance's directories, even if the instance is open, damaged or
   * missing. If absent, every name but {@link ownNames} is a stray file.
   */
  otherFiles?(uris: InstanceUris, context: OpenContext): Promise<OtherFiles>;
  /**
   * The names in its one directory at which a file keeps every program from starting. If absent,
   * only a file in place of the directory is known to do that (CUT-7).
   */
  readonly guardNames?: readonly string[];
  /** Expands a short URI, such as `local:///data/a`, into the instance's three URIs. */
  expand(uri: string): InstanceUris;
  /**
   * Lists the instance's directories, or none for a family without any. It does no I/O, except to
   * resolve `..` in a path.
   */
  places(uris: InstanceUris): readonly InstancePlace[];
  /** The same instance with every unshared directory moved by `move`. */
  relocate(uris: InstanceUris, move: (path: string) => string): InstanceUris;
  /**
   * Opens or creates an instance.
   * @throws `instance.missing`, `instance.not-empty` (create), `instance.locked`,
   *   `instance.staging`, `data.corrupt`, `meta.conflict`
   */
  open(uris: InstanceUris, mode: OpenMode, context: OpenContext): Promise<Instance>;
  /**
   * Opens a new staging directory, or the existing one truncated to its last checkpoint; exclusive.
   * @throws `instance.not-empty` when something other than a staging directory is there
   */
  stage(uris: InstanceUris, context: OpenContext): Promise<StagingInstance>;
  /**
   * Describes what is there. Null if it is empty: absent, empty directories, or the files of a node
   * that was started there but has stored nothing.
   */
  occupied(uris: InstanceUris, context: OpenContext): Promise<string | null>;
  /** Removes the files that {@link occupied} ignores, if it returns null. */
  clear?(uris: InstanceUris, context: OpenContext): Promise<void>;
  /**
   * Why an operator may not put a new instance there. Null if that is allowed, and absent if it is
   * allowed everywhere. A rollback may still copy back to where the replica came from.
   */
  targetProblem?(uris: InstanceUris): string | null;
  /**
   * Checks the data that is unlikely to change, while another process still writes the instance,
   * and records the result in `context.checked`, which speeds up the next opening. Absent if
   * opening is fast anyway. Changes nothing on disk.
   */
  checkAhead?(
    uris: InstanceUris,
    context: OpenContext & Required<Pick<OpenContext, 'checked'>>,
  ): Promise<void>;
  /**
   * Reads the state that a new opening would find, even while the instance is open, because a
   * program that takes no locks may have written it. Changes nothing. Absent, or null, if no such
   * program exists.
   */
  stateOnDisk?(uris: InstanceUris, context: OpenContext): Promise<StateOnDisk | null>;
  /**
   * The range of a log that another process is writing, for estimates. Takes no lock, and may fail
   * if the files change meanwhile. Absent if only Quorumshift writes the family.
   */
  logRange?(
    uris: InstanceUris,
    context: OpenContext,
  ): Promise<Pick<DurableState, 'firstIndex' | 'lastIndex'>>;
  /**
   * What an opening would find, while a program has the instance locked. Takes no lock, and may
   * fail if the files change meanwhile. Absent if no other program locks the family's files.
   */
  peek?(uris: InstanceUris, context: OpenContext): Promise<PeekedState>;
  /** Finds {@link Instance.timeFormat} under the same conditions as {@link peek}. */
  peekTimeFormat?(uris: InstanceUris, context: OpenContext): Promise<TimeFormat | null>;
  /**
   * The path of a snapshot that is newer than the one that the instance's opener knows: another
   * program has put it there. Null if there is none; absent if only Quorumshift writes the family.
   * @param index last included index of the known snapshot; 0 for none
   */
  newerSnapshot?(uris: InstanceUris, index: bigint, context: OpenContext): Promise<string | null>;
  /**
   * Looks at the latest snapshot without opening the instance, which another program may be
   * writing. Null without a snapshot; absent if only Quorumshift writes the family.
   * @throws as {@link SnapshotStorage.latest}
   */
  surveySnapshot?(uris: InstanceUris, context: OpenContext): Promise<SnapshotSurvey | null>;
  /**
   * Removes what the instance wrote at locations that it shares with other replicas. (Its own
   * directories are moved and removed by their names.) Durable when resolved; does nothing if it is
   * done already. Absent if instances of the family share nothing.
   * @throws `instance.locked` while another process has the shared location open
   */
  withdraw?(uris: InstanceUris, context: OpenContext): Promise<void>;
  /**
   * Whether the instance's own directories show that it, or an import into it, has got as far as
   * writing at the shared locations. Until then, the data there is another replica's. If absent,
   * this is unknown.
   */
  hasWrittenShared?(uris: InstanceUris, context: OpenContext): Promise<boolean>;
  /**
   * The file that a Raft program keeps locked with `flock` while it runs on this instance. Absent
   * if programs take no such lock.
   */
  programLock?(uris: InstanceUris): string;
  /** The file that an operator writes to make the program rewrite its state at the next start. */
  recoveryFile?(uris: InstanceUris): string;
  /** The file outside the instance in which a program may keep its snapshot. */
  externalSnapshot?(uris: InstanceUris): string;
  readonly externalDatabase?: ExternalDatabase;
  readonly inProcess?: InProcessFormat;
  /**
   * Returns an upper bound on the bytes that the instance would take if it were rewritten. Takes no
   * lock, and may fail if the files change meanwhile. Absent if its files hold little unused space.
   * @param targetFamily the name of the family that writes it; this one if absent
   */
  compactedBytes?(uris: InstanceUris, context: OpenContext, targetFamily?: string): Promise<number>;
  /**
   * Estimates the bytes that a rewrite would free permanently, under the same conditions as {@link
   * compactedBytes}. That excludes what the program soon takes again, such as the space of an older
   * snapshot. If absent, all freed bytes count.
   */
  unusedBytes?(uris: InstanceUris, context: OpenContext): Promise<number>;
  /** Lists the snapshots that a rewrite drops. {@link unusedBytes} includes the abandoned ones. */
  droppedSnapshots?(uris: InstanceUris, context: OpenContext): Promise<DroppedSnapshot[]>;
  /**
   * Estimates the part of {@link unusedBytes} that is unused space inside pages, which later writes
   * create again.
   */
  refilledBytes?(uris: InstanceUris, context: OpenContext): Promise<number>;
  /** Frees unused space. Absent if its files cannot give up unused space in place. */
  readonly trimming?: Trimming;
  /** The newest stored configuration of its group. It takes no lock. */
  storedServers?(uris: InstanceUris, context: OpenContext): Promise<StoredServer[]>;
}

export interface StoredServer {
  readonly raftId: string;
  readonly address: string;
}

export interface DroppedSnapshot {
  readonly path: string;
  /** An `unfinished` one may still be written. A crash has left an `abandoned` one for good. */
  readonly kind: 'older' | 'unfinished' | 'abandoned';
}
