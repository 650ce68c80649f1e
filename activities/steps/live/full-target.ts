/**
 * Handles a live replica whose target has run out of space after the cutover (CUT-5). The node can
 * no longer write, and neither a comparison nor a cutover is possible, because both write to the
 * target. An operator's rollback promotes the source instead, and keeps the target (CUT-11).
 */
import { fail, hasCode, messageOf } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import { isSame } from '../../../storage/binding/fences/parking.ts';
import { copiesOf, type Migration } from '../../../storage/binding/migration/copies.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import type { AgentContext } from '../../agent-context.ts';
import { targetDisk } from '../../space/source-files.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { askHost, hasLostMirror, sharedStatus } from './storage-host-calls.ts';

export interface FullDisk {
  readonly path: string;
  /** Whether the source is on the same disk. */
  readonly hasSource: boolean;
}

/** With less, not even the stamps and fences of a rollback may fit. */
const noRoomBytes = 64 * 1024;

/** A failed write may leave this much free, because a family gives a partial write back. */
const failedWriteBytes = 128 * 1024 * 1024;

/**
 * The target's disk if it is full; null if it is not, or if that is unknown. The storage host may
 * still write into blocks that are reserved for root, so they are room until a step has failed.
 */
export async function fullTarget(
  context: AgentContext,
  { input }: Migration,
  { hasFailed = false, status = sharedStatus(context, input.replica) } = {},
): Promise<FullDisk | null> {
  const disk = await targetDisk(context, input).catch(() => null);
  if (disk === null) return null;
  const space = hasFailed ? null : await context.files.diskSpace?.(disk.path).catch(() => null);
  if ((space?.unusedBytes ?? disk.freeBytes) < noRoomBytes && !disk.hasSource) return disk;
  const { outOfSpace } = (await status().catch(() => null)) ?? {};
  if (outOfSpace === undefined) return null;
  // A quota does not show in the free space.
  return disk.freeBytes < failedWriteBytes || outOfSpace.includes(`${disk.path}/`) ? disk : null;
}

/**
 * Checks that the target can be written. A finalize may free a disk that it shares (SPACE-6).
 * @throws `replica.disk-full`
 */
export async function requireTargetRoom(
  context: AgentContext,
  migration: Migration,
  action: 'finalize' | 'roll back',
): Promise<void> {
  const disk = await fullTarget(context, migration);
  if (disk === null || (disk.hasSource && action === 'finalize')) return;
  const replica = replicaText(migration.input.replica);
  throw fail('replica.disk-full', {
    action,
    replica,
    path: disk.path,
    actual: 'the node cannot write',
  });
}

/** Runs a step that leads back to the source, or promotes the source if the target is full. */
export function unlessTargetIsFull(body: StepBody): StepBody {
  return async (step) => {
    const { record, migration } = step.guard;
    if (isSame(record.primary, copiesOf(migration).original.ref))
      return { outcome: 'done', info: { primary: record.primary.uris.log } };
    const disk = await fullTarget(step.context, migration);
    if (disk !== null) return promoteSource(step, disk);
    try {
      return await body(step);
    } catch (error) {
      const filled = await fullTarget(step.context, migration, { hasFailed: true });
      if (filled === null || hasCode(error, 'record.superseded')) throw error;
      return promoteSource(step, filled);
    }
  };
}

/** Whether the rollback has promoted the source. Any other promotion ends the migration. */
export function hasPromotedSource({ former }: BindingRecord): boolean {
  return former?.alarm === 'primary lost';
}

/**
 * Has the storage host promote the source, for a rollback while the target's disk is full.
 * @throws `replica.disk-full`
 */
async function promoteSource(step: Step, { path, hasSource }: FullDisk): Promise<StepEnding> {
  const { input, rollback } = step.guard.migration;
  const { original } = copiesOf(step.guard.migration);
  const replica = replicaText(input.replica);
  const refusal = (actual: string): Error =>
    fail('replica.disk-full', { action: 'roll back', replica, path, actual });
  if (hasSource) throw refusal('the source is on the same disk');
  if (await hasLostMirror(step)) throw refusal('the source is out of date since it was detached');
  if (rollback === null || rollback.by === 'quorumshift') {
    throw refusal('only an operator may return to the source without a comparison');
  }
  const reason = `${rollback.by} rolled back while the disk of ${path} was full`;
  try {
    await askHost(step, (client, asked) => client.promote({ ...asked, side: 'mirror', reason }));
  } catch (error) {
    if (hasCode(error, 'host.unreachable') || hasCode(error, 'record.superseded')) throw error;
    throw refusal(`the source cannot take over: ${messageOf(error)}`);
  }
  return { outcome: 'done', info: { primary: original.uris.log, reason } };
}
