/**
 * Opens the store that a replica's record names: the primary and, in dual write, its mirror.
 * Recovers the pair, and detaches a mirror that fails (DUAL-8).
 */
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type {
  BindingRecord,
  FormerMirror,
  InstanceRef,
  MirrorState,
} from '../../schemas/binding-record.ts';
import { sameUris, urisNow } from '../../storage/binding/fences/parking.ts';
import { stampNamed } from '../../storage/binding/record/generation-stamp.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { GroupCommit } from '../../storage/replication/group-commit.ts';
import { openPair, type Pair } from '../../storage/replication/open-pair.ts';
import type { PairLatencies } from '../../storage/replication/pair-engine.ts';
import { defaultWindow } from '../../storage/replication/pair-window.ts';
import { requireAcknowledged } from '../../storage/replication/recovery/plan-recovery.ts';
import { Watermark } from '../../storage/replication/recovery/watermark.ts';
import { requireStartable } from '../../storage/state-judge.ts';
import { noteDirectory } from '../disk-checks/replaced-files.ts';
import { carrySideFiles } from '../side-files/carry-side-files.ts';
import type { ServedReplicaOptions } from './served-replica-options.ts';

/** A replica's store while it is open. */
export interface OpenStore extends Pair {
  readonly commits: GroupCommit;
}

export interface Opening {
  readonly record: BindingRecord;
  readonly latencies: PairLatencies;
  /** The previous store, now closed; null if there was none. */
  readonly before: OpenStore | null;
}

/**
 * Opens the instances that the record names, so that the replica can be served.
 * @throws what opening an instance throws, `state.unsound`, `pair.below-watermark`, `pair.diverged`
 */
export async function openStore(
  store: RecordStore,
  options: ServedReplicaOptions,
  { record, latencies, before }: Opening,
): Promise<OpenStore> {
  const { files, families, policy } = options;
  const window = record.mirror?.window ?? defaultWindow;
  const limitsOf = (ref: InstanceRef) => families.limitsOf(ref.uris);
  const primary = await openRef(options, record.primary);
  let mirror: Instance | null = null;
  try {
    // A kill may have come between writing the record and the stamps (CUT-2).
    const alone = { ...record, mirror: null };
    if (record.generation > 0) await stampNamed({ files, families, record: alone });
    const watermark = await Watermark.open(files, store.directory.watermark);
    // A Raft library that has written it may keep its snapshots, or its term and vote, elsewhere.
    if (!watermark.isStored) await requireStartable(primary, 'serve');
    const ref = record.mirror?.stage === 'dual' ? record.mirror.ref : null;
    const isLate = before?.engine.mirrorIsLate === true;
    mirror = ref && (await openMirror(store, options, { ref, record, primary, watermark, isLate }));
    const pair = await openPair({
      primary,
      mirror,
      limits: {
        primary: limitsOf(record.primary),
        mirror: mirror === null || ref === null ? null : limitsOf(ref),
      },
      watermark,
      window,
      isLive: true,
      policy,
      latencies,
      ...(before && { leftBefore: before.engine.leftIsClosed }),
      detached: (cause, left) => leaveMirror(store, options, { uris: left.uris, cause }),
    });
    if (mirror !== null) await carryOrWarn(store, options, pair);
    return { ...pair, commits: new GroupCommit(pair.instance, window) };
  } catch (error) {
    await mirror?.close().catch(() => {});
    await primary.close().catch(() => {});
    throw error;
  }
}

/** Carries the side files of a pair that recovery has just checked. A conflict only warns. */
async function carryOrWarn(
  store: RecordStore,
  { families, log }: ServedReplicaOptions,
  pair: Pair,
): Promise<void> {
  try {
    await carrySideFiles({ families, store, pair, isIntact: async () => true });
  } catch (error) {
    if (pair.instance.isPoisoned) throw error;
    const replica = replicaText(store.replica);
    log(`${replica}: ${messageOf(error)}`, { replica }, 'warn');
  }
}

async function openRef(
  { files, families, checked }: ServedReplicaOptions,
  ref: InstanceRef,
): Promise<Instance> {
  // A stray file stops a migration, but never the node (CUT-23).
  const context = { files, skipsStrayFiles: true, ...(checked && { checked }) };
  const instance = await families.open(urisNow(families, ref), 'read-write', context);
  await noteDirectory({ files, families }, instance);
  return instance;
}

/**
 * Opens the mirror. Null when it cannot be opened and the policy is to continue without it
 * (DUAL-8).

 * @throws `pair.below-watermark` when it cannot be opened and holds the acknowledged state. It then
 *   remains the mirror
 */
async function openMirror(
  store: RecordStore,
  options: ServedReplicaOptions,
  at: {
    ref: InstanceRef;
    record: BindingRecord;
    primary: Instance;
    watermark: Watermark;
    /** This process still has it open, because its earlier operations have not returned. */
    isLate: boolean;
  },
): Promise<Instance | null> {
  const { ref, record, primary, watermark, isLate } = at;
  const { files, families, policy } = options;
  let mirror: Instance | null = null;
  try {
    if (isLate) throw lateMirror(ref);
    mirror = await openRef(options, ref);
    await stampNamed({ files, families, record });
    return mirror;
  } catch (error) {
    await mirror?.close().catch(() => {});
    // Another process that holds it may be another storage host. In that case the mirror has not
    // failed.
    const isFailure = isLate || !hasCode(error, 'instance.locked');
    if (policy.onFailure === 'fail' || !isFailure) throw error;
    await requireAcknowledged(primary, watermark.state);
    const cause = error instanceof Error ? error : new Error(String(error));
    await leaveMirror(store, options, { uris: urisNow(families, ref), cause });
    return null;
  }
}

/**
 * Builds the error for a mirror that does not respond. It gets no new operations until its earlier
 * ones have returned.
 */
function lateMirror({ uris }: InstanceRef): Error {
  const holder = 'this storage host, whose writes to it have not returned';
  return fail('instance.locked', { action: 'open', instance: uris.log, holder });
}

/**
 * Marks the mirror as stale, durably, before the primary continues alone (I3). The stamp rises too,
 * so that a restored older record is refused, which would treat the instance as a mirror again
 * (CUT-2).
 */
async function leaveMirror(
  store: RecordStore,
  { by, log, files, families }: ServedReplicaOptions,
  { uris, cause }: { readonly uris: InstanceUris; readonly cause: Error },
): Promise<void> {
  const record = await store.locked(async ({ record: current, write, confirm }) => {
    const named = current?.mirror ? urisNow(families, current.mirror.ref) : null;
    if (current === null || named === null || !sameUris(named, uris)) {
      // Already detached by another call that failed on it.
      await confirm();
      return current;
    }
    const { mirror, migration, generation } = current;
    const tag = migration?.id ?? `g${generation}`;
    const event = mirror?.wasPrimary === true ? 'rollback-target-lost' : 'mirror-detached';
    const former = mirror && { ...leftOf(mirror), tag, next: 'keep' as const, why: cause.message };
    const details = { mirror: uris, cause: cause.message };
    const next = { ...current, mirror: null, former, generation: generation + 1 };
    return write({ next, audit: { event, by, details } });
  });
  if (record !== null) await stampNamed({ files, families, record });
  const alarm = record?.former?.alarm;
  const name = replicaText(store.replica);
  const line = `${name} continues without its mirror${alarm ? ` (alarm: ${alarm})` : ''}: ${cause.message}`;
  log(line, { replica: name, alarm: alarm ?? null }, alarm ? 'error' : 'warn');
}

/**
 * Describes a detached mirror for the record. After a cutover, this mirror was the instance that a
 * rollback needs.
 */
function leftOf({ ref, wasPrimary }: MirrorState): Omit<FormerMirror, 'tag' | 'next' | 'why'> {
  return { ref, wasPrimary, ...(wasPrimary && { alarm: 'rollback target lost' as const }) };
}
