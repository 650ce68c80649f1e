/**
 * Finds the side of a pair that has the later state. The watermark lags, so a side from a
 * recent backup passes its check, and only the other side shows what it lacks (DUAL-5).
 */
import pTimeout from 'p-timeout';

import { hasCode } from '../../core/errors.ts';
import type { BindingRecord, InstanceRef } from '../../schemas/binding-record.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import {
  isNewerLog,
  outlineOf,
  outlineText,
  type StateOutline,
} from '../../storage/binding/migration/state-outline.ts';
import type { Side } from '../../storage/replication/recovery/plan-recovery.ts';
import type { ServedReplicaOptions } from '../replicas/served-replica-options.ts';

export interface NewerSide {
  readonly side: Side;
  /** What each side holds, for an operator. */
  readonly states: string;
}

type Storage = Pick<ServedReplicaOptions, 'files' | 'families'>;

/** A disk that does not respond for this long counts as unreadable. */
const patienceMs = 60_000;

/**
 * Reads the ends of both sides, which must be closed. Null if either cannot be read, or neither is
 * newer.
 * @throws `instance.locked`, `io.too-many-open-files`, which say nothing about a side
 */
export async function newerSide(
  storage: Storage,
  record: BindingRecord,
): Promise<NewerSide | null> {
  if (record.mirror?.stage !== 'dual') return null;
  const primary = await readEnds(storage, record.primary);
  const mirror = primary && (await readEnds(storage, record.mirror.ref));
  if (primary === null || mirror === null) return null;
  const states = `the primary holds ${outlineText(primary)}, and the mirror ${outlineText(mirror)}`;
  if (isNewerLog(primary, mirror)) return { side: 'primary', states };
  return isNewerLog(mirror, primary) ? { side: 'mirror', states } : null;
}

async function readEnds(
  { files, families }: Storage,
  ref: InstanceRef,
): Promise<StateOutline | null> {
  const read = async (): Promise<StateOutline> => {
    const how = { files, skipsStrayFiles: true };
    const instance = await families.open(urisNow(families, ref), 'read-only', how);
    try {
      return await outlineOf(instance);
    } finally {
      await instance.close();
    }
  };
  try {
    return await pTimeout(read(), { milliseconds: patienceMs, fallback: () => null });
  } catch (error) {
    if (hasCode(error, 'instance.locked') || hasCode(error, 'io.too-many-open-files')) throw error;
    return null;
  }
}
