/**
 * Watches the free space of a node that runs on its target (SPACE-6). It asks neither the node nor
 * its group, and writes nothing before a trim has made room.
 */
import { fail, messageOf } from '../../core/errors.ts';
import { ampleBytes, lowMarkBytes, type TightSpace } from '../../core/migration/space-budget.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { requireUnpaused } from '../../storage/binding/migration/local-pause.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../storage/binding/migration/migration-history.ts';
import type { OwnedRecord } from '../../storage/binding/migration/step-guard.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import { trimmingOf } from '../../storage/trimming.ts';
import {
  checkAddressee,
  contextOf,
  recordStore,
  type AgentContext,
  type Attempt,
} from '../agent-context.ts';
import type { SpaceAnswer, SpaceRequest } from '../contract.ts';
import type { StepBody } from '../step-runner/step.ts';
import { writesOf } from '../steps/live/host-reports.ts';
import type { StatusSource } from '../steps/live/storage-host-calls.ts';
import { parkedBoltFiles, targetDisk, trimmableBytes } from './source-files.ts';
import { isTrimAllowed, trimEvent, trimNote } from './trim-steps.ts';

/** More room does not raise the low mark. */
const mostRoomBytes = 2 * ampleBytes;

/** Measures the disk after `probe`, so that a rollout knows of a low one before the next member. */
export function thenMeasureRoom(body: StepBody): StepBody {
  return async (step) => {
    const ending = await body(step);
    const {
      context,
      guard: { migration },
    } = step;
    const roomBytes = await roomOf(context, migration).catch(() => null);
    if (roomBytes === null) return ending;
    const { space } = await spaceOf(context, migration, roomBytes);
    const facts = {
      roomBytes,
      ...(space && { lowSpace: space.low?.reason ?? null, mayTrim: space.low?.mayTrim ?? false }),
    } satisfies StepFacts['probe'];
    return { ...ending, info: { ...ending.info, ...facts } };
  };
}

/** Estimates the room that the node had before its migration. */
async function roomOf(context: AgentContext, migration: Migration): Promise<number | null> {
  const disk = migration.mode === 'binary' ? null : await targetDisk(context, migration.input);
  if (disk === null) return null;
  const isMeasured = disk.hasSource && disk.freeBytes < mostRoomBytes;
  const paths = isMeasured ? await parkedBoltFiles(context, migration) : [];
  return Math.min(mostRoomBytes, disk.freeBytes + (await trimmableBytes(context, paths)));
}

/** Runs {@link checkDisk} with a status request of its own to the storage host. */
export function spaceOf(
  context: AgentContext,
  migration: Migration,
  roomBytes?: number,
): Promise<SpaceAnswer> {
  return checkDisk(context, migration, { roomBytes });
}

/** Reports low space and hindered writes. It never fails, since other checks report a bad disk. */
export async function checkDisk(
  context: AgentContext,
  migration: Migration,
  known: { readonly roomBytes?: number | undefined; readonly status?: StatusSource },
): Promise<SpaceAnswer> {
  const { roomBytes = resultsOf(migration, 'probe')[0]?.info.roomBytes, status } = known;
  const space = await tightSpace(contextOf(context, migration), migration, roomBytes).catch(
    () => null,
  );
  return { ...(space && { space }), ...(await writesOf(context, migration, status)) };
}

async function tightSpace(
  context: AgentContext,
  migration: Migration,
  recordedRoom: number | undefined,
): Promise<TightSpace | null> {
  const { files, families } = context;
  const disk = migration.mode === 'binary' ? null : await targetDisk(context, migration.input);
  if (disk === null) return null;
  const isShared = disk.hasSource && migration.mode === 'stopped';
  const target = innerPaths(families, urisNow(families, copiesOf(migration).new.ref));
  const copyBackBytes = isShared ? await allocatedBytes(files, target) : 0;
  const paths = isShared ? await parkedBoltFiles(context, migration) : [];
  // An earlier release has recorded none.
  const roomBytes = recordedRoom ?? disk.freeBytes + (await allocatedBytes(files, paths));
  const mark = lowMarkBytes({ roomBytes, copyBackBytes });
  if (disk.freeBytes >= mark) return disk.freeBytes < mark + ampleBytes ? { low: null } : null;
  const reason = `the disk of ${disk.path} is running out of space: ${bytesText(disk.freeBytes)} is free, and the soak and a rollback need ${bytesText(mark)}`;
  if (migration.mode === 'live' && !disk.hasSource)
    return { low: { reason, mayTrim: false, isSourceElsewhere: true } };
  return { low: { reason, mayTrim: paths.length > 0 && !(await wasTrimmed(context, migration)) } };
}

async function wasTrimmed(context: AgentContext, { id, input }: Migration): Promise<boolean> {
  const { journal } = recordStore(context, input).directory;
  const lines = await readJournal(context.files, journal).catch(() => []);
  return lines.some((line) => line['event'] === trimEvent && line['migration'] === id);
}

/** Measures the disk, and trims the source on request if it is low. @throws `record.superseded` */
export async function watchSpace(
  agent: AgentContext,
  request: SpaceRequest,
  { signal }: Pick<Attempt, 'signal'>,
): Promise<SpaceAnswer> {
  checkAddressee(agent, request);
  const store = recordStore(agent, request);
  const { record: present, migration } = onTarget(await store.read(), request);
  const found = await spaceOf(agent, migration);
  if (!request.trims || found.space?.low?.mayTrim !== true) return found;
  if (!isTrimAllowed(migration, request))
    return { ...found, trimFailure: 'the machine has no valid order for "trim-source"' };
  try {
    await requireUnpaused(store, present);
    const paths = await parkedBoltFiles(contextOf(agent, migration), migration);
    const trimmed = await trimmingOf(agent.families).trimFiles(agent.files, paths, {
      areOldCopies: true,
      pace: async () => signal.throwIfAborted(),
      confirm: async () => void onTarget(await store.read(), request),
    });
    await store.locked(({ record, write }) =>
      write({ next: onTarget(record, request).record, audit: trimNote(migration, trimmed) }),
    );
    return await spaceOf(agent, migration);
  } catch (error) {
    return { ...(await spaceOf(agent, migration)), trimFailure: messageOf(error).slice(0, 500) };
  }
}

/**
 * Checks that the node runs on this migration's target. A rollback that has not stopped the node
 * yet may be waiting for room.
 */
function onTarget(record: BindingRecord | null, request: SpaceRequest): OwnedRecord {
  const migration = record?.migration ?? null;
  const isOwn = migration?.id === request.migrationId && record?.lease === request.lease;
  if (isOwn && ['soak', 'rollback-stop'].includes(migration.phase)) return { record, migration };
  const actual = migration === null ? 'the migration has ended' : `it is in ${migration.phase}`;
  throw fail('record.superseded', { step: 'soak', migration: request.migrationId, actual });
}
