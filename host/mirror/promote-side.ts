/**
 * Continues a replica from only one side of its pair (DUAL-5, CUT-5). An operator decides this when
 * the primary is gone or damaged, or when recovery refuses to make both sides equal.
 *
 * It compares no entries, but checks these:
 *
 * - The record says that the side was in dual write until the end, so nothing was acknowledged
 *   without it.
 * - The side holds everything up to the watermark, which may lag.
 * - The other side cannot be read or is not newer, unless the operator accepts that loss.
 * - Its stamp says that it is the instance that the record means.
 *
 * The other side is not touched, and never becomes the primary again. The record names it as
 * detached, and the newer stamp of the promoted side refuses an older record that is put back.
 */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord, FormerMirror, InstanceRef } from '../../schemas/binding-record.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { requireCaller, type StepClaim } from '../../storage/binding/migration/step-guard.ts';
import {
  requireNotNewer,
  stampNamed,
  stampOf,
} from '../../storage/binding/record/generation-stamp.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import {
  requireAcknowledged,
  requireSnapshot,
  type Side,
} from '../../storage/replication/recovery/plan-recovery.ts';
import { Watermark, type WatermarkState } from '../../storage/replication/recovery/watermark.ts';
import { requireStartable } from '../../storage/state-judge.ts';
import { lockReplica } from '../replicas/replica-record.ts';
import type { ServedReplicaOptions } from '../replicas/served-replica-options.ts';
import { newerSide } from './newer-side.ts';

export interface Promotion {
  readonly side: Side;
  /** For the journal: who requested it, and why. */
  readonly by: string;
  readonly reason: string;
  /** The step of an operator's rollback that needs it. Its migration then continues. */
  readonly claim?: StepClaim;
  /** The operator gives up what only the other side holds. */
  readonly acceptsLoss?: boolean;
  /** Both sides were open until now, so what only one of them holds was never acknowledged. */
  readonly wasServed?: boolean;
}

/**
 * How far a side's stamp may be behind the record. A migration that takes the replica raises the
 * generation, and so does a change that crashed before its stamps. A side that was detached is at
 * least three behind when a new pair is named.
 */
const mostBehind = 2;

/**
 * Makes one side the replica's only instance. The replica must not be served. Durable when
 * resolved, in the order journal line, record, stamp. A migration that owns the replica ends as
 * abandoned, unless this is its rollback.

 * @returns the location of the new primary

 * @throws `promotion.refused`, `promotion.older-side`, `pair.below-watermark`, `record.stamp-newer`, `state.unsound` and
 *   errors from opening the side, all before any change; `instance.locked`
 */
export async function promoteSide(
  options: ServedReplicaOptions,
  promotion: Promotion,
): Promise<InstanceRef> {
  const { files, families, stateDir, replica } = options;
  const store = new RecordStore({ files, stateDir, replica, now: () => new Date() });
  const lock = await lockReplica(store);
  try {
    const before = await store.read();
    requireFamilies(families, before);
    if (promotion.claim) requireRollback(store, promotion, before);
    const sides = sidesOf(store, promotion, before);
    const held = await requireHolds(store, options, { ...sides, promotion });
    const lost = await requireNotOlder(store, options, { ...sides, promotion });
    const written = await store.locked(async ({ record, write }) => {
      if (record?.revision !== sides.record.revision) {
        throw refused(store, promotion, 'its record changed meanwhile');
      }
      const { side, by, reason } = promotion;
      const details = { side, reason, left: sides.other.uris, watermark: textOf(held), ...lost };
      const ended = endedWith(record, { promotion, at: store.now() });
      const next = promoted({ ...record, ...ended.record }, { ...sides, promotion });
      return write({
        next,
        audit: { event: 'promote', by, details: { ...details, ...ended.note } },
      });
    });
    await stampNamed({ files, families, record: written });
    return written.primary;
  } finally {
    await lock.release();
  }
}

/**
 * Checks that a step may promote the source, which only a rollback after the cutover may.
 * @throws `promotion.refused`, `record.superseded`
 */
export function requireRollback(
  store: RecordStore,
  promotion: Promotion,
  given: BindingRecord | null,
): void {
  const { side, claim = null } = promotion;
  const { record } = sidesOf(store, promotion, given);
  requireCaller(record, claim);
  const isRollback = claim?.phase === 'rollback-validate' || claim?.phase === 'rollback-swap';
  const isSource = record.mirror?.ref.uris.log === record.migration?.source.uris.log;
  if (isRollback && isSource && side === 'mirror') return;
  throw refused(store, promotion, 'a migration promotes only its source, in a rollback');
}

interface Sides {
  readonly record: BindingRecord;
  readonly chosen: InstanceRef;
  readonly other: InstanceRef;
  readonly otherWasPrimary: boolean;
}

/**
 * Finds the sides of a promotion in the record.
 * @throws `promotion.refused`
 */
function sidesOf(store: RecordStore, promotion: Promotion, record: BindingRecord | null): Sides {
  if (record === null) throw refused(store, promotion, 'it has no record');
  const { primary, mirror, migration } = record;
  if (migration !== null && migration.mode === 'stopped') {
    const actual = `${migration.id} has stopped it, and is in phase ${migration.phase}`;
    throw refused(store, promotion, `it is not in a live migration: ${actual}`);
  }
  if (mirror?.stage !== 'dual') {
    const stage = mirror === null ? 'it has no mirror' : 'its mirror is still being created';
    throw refused(
      store,
      promotion,
      `dual write must have been active until the failure, but ${stage}`,
    );
  }
  if (promotion.side === 'primary') {
    return { record, chosen: primary, other: mirror.ref, otherWasPrimary: mirror.wasPrimary };
  }
  return { record, chosen: mirror.ref, other: primary, otherWasPrimary: true };
}

/**
 * Checks that the chosen side is the instance that the record means, and holds what was
 * acknowledged.
 */
async function requireHolds(
  store: RecordStore,
  { files, families, replica }: ServedReplicaOptions,
  { record, chosen, promotion }: Sides & { readonly promotion: Promotion },
): Promise<WatermarkState> {
  const uris = urisNow(families, chosen);
  await requireNotNewer({ files, families, replica, record, named: [uris] });
  const hasPlaces = families.familyOf(uris).places(uris).length > 0;
  const stamp = await stampOf({ files, families, uris });
  const oldest = record.generation - mostBehind;
  const isItself = stamp?.replica === replicaText(replica) && stamp.generation >= oldest;
  if (hasPlaces && !isItself) {
    const found =
      stamp === null
        ? 'it has none'
        : `it is that of ${stamp.replica} with generation ${stamp.generation}`;
    const wanted = `its stamp must be that of ${replicaText(replica)} with generation ${record.generation}`;
    throw refused(store, promotion, `${wanted}, but ${found}`);
  }
  const { state, isStored } = await Watermark.open(files, store.directory.watermark);
  const instance = await families.open(uris, 'read-write', { files, skipsStrayFiles: true });
  try {
    if (!isStored) await requireStartable(instance, 'continue from');
    requireSnapshot(instance, state);
    await requireAcknowledged(instance, state);
    // A rollback reads the copy that stays (CUT-11).
    if (promotion.claim) await digestInstance(instance);
  } finally {
    await instance.close();
  }
  return state;
}

/** @returns the accepted loss, for the journal @throws `promotion.older-side` */
async function requireNotOlder(
  store: RecordStore,
  options: ServedReplicaOptions,
  { record, promotion }: Sides & { readonly promotion: Promotion },
): Promise<{ readonly accepted?: string }> {
  const { side, claim, wasServed, acceptsLoss } = promotion;
  const newer = claim !== undefined || wasServed === true ? null : await newerSide(options, record);
  if (newer === null || newer.side === side) return {};
  const { states } = newer;
  if (acceptsLoss === true) return { accepted: `the ${newer.side} was newer: ${states}` };
  throw fail('promotion.older-side', { replica: replicaText(store.replica), side, states });
}

function promoted(
  record: BindingRecord,
  { chosen, other, otherWasPrimary, promotion }: Sides & { readonly promotion: Promotion },
): BindingRecord {
  const former: FormerMirror = {
    ref: other,
    wasPrimary: otherWasPrimary,
    tag: `g${record.generation}`,
    next: 'keep',
    why: `given up by ${promotion.by}: ${promotion.reason}`,
    ...(promotion.side === 'mirror' && { alarm: 'primary lost' as const }),
  };
  return { ...record, primary: chosen, mirror: null, former, generation: record.generation + 1 };
}

/**
 * Ends the record's migration. The migration needs both sides, so it ends. The higher lease shows
 * that to its workflow.
 */
function endedWith(
  { migration, lease, token }: BindingRecord,
  { promotion, at }: { readonly promotion: Promotion; readonly at: string },
) {
  if (migration === null || promotion.claim) return { record: {}, note: {} };
  const { id, inputDigest, leftAside, phase } = migration;
  const { reason } = promotion;
  const result = 'abandoned' as const;
  const info = { reason };
  const last = {
    step: token.step,
    did: phase,
    next: 'ended' as const,
    outcome: 'lost' as const,
    info,
  };
  const lastEnded = { id, inputDigest, result, last, leftAside, at };
  const note = { endedMigration: id, inputDigest, result, leftAside };
  const raised = { lease: lease + 1, token: { lease: lease + 1, step: token.step, attempt: 0 } };
  return { record: { migration: null, lastEnded, ...raised }, note };
}

function textOf({ index, term }: WatermarkState) {
  return { index: index.toString(), term: term.toString() };
}

function refused(store: RecordStore, { side }: Promotion, actual: string): Error {
  return fail('promotion.refused', { replica: replicaText(store.replica), side, actual });
}
