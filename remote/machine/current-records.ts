/**
 * Refuses records that are older than the storage (CUT-2). With them, a migrated member would count
 * as untouched or rolled back, and no step would run that could notice it.
 */
import { recordStore, type ReadingContext } from '../../activities/agent-context.ts';
import { hasCode } from '../../core/errors.ts';
import { rolloutIdOf, type ReplicaName } from '../../core/ids.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import type { InstanceUris } from '../../storage/contracts.ts';

interface Traces {
  readonly replica: ReplicaName;
  readonly rolloutId: string;
  /** The copies beside its storage. A record names a migration before that parks anything. */
  readonly kept: readonly string[];
  /** Source and target, or none if the rollout leaves the member as it is. */
  readonly named: readonly InstanceUris[];
}

export async function requireCurrentRecords(
  context: ReadingContext,
  traces: Traces,
): Promise<void> {
  const problem = (await unrecordedCopy(context, traces)) ?? (await newerStamp(context, traces));
  if (problem === null) return;
  throw new Error(
    `${context.config.stateDir} ${problem}; mount that directory, or restore its newest copy`,
  );
}

async function unrecordedCopy(context: ReadingContext, traces: Traces): Promise<string | null> {
  const store = recordStore(context, traces);
  const record = await store.read();
  const known = [record?.migration?.id, record?.lastEnded?.id];
  for (const path of traces.kept) {
    const id = /\.quorumshift-([^/]+)-source$/.exec(path)?.[1] ?? '';
    if (rolloutIdOf(id) !== traces.rolloutId || known.includes(id)) continue;
    const journal = await readJournal(context.files, store.directory.journal);
    if (!journal.some(({ endedMigration }) => endedMigration === id))
      return `has no record of the migration that left ${path}`;
  }
  return null;
}

async function newerStamp(context: ReadingContext, traces: Traces): Promise<string | null> {
  const store = recordStore(context, traces);
  const record = await store.read();
  try {
    await requireNotNewer({ ...context, ...traces, record });
    return null;
  } catch (error) {
    // An unreadable stamp is left to the checks of that copy.
    if (!hasCode(error, 'record.stamp-newer')) return null;
    const hasCutOverSince = (await store.read())?.generation !== record?.generation;
    return hasCutOverSince ? newerStamp(context, traces) : 'has no record of the last cutover';
  }
}
