/** Leaves a migration as a release before digest version 2 would have left it. */
import type { AgentContext } from '../../../activities/agent-context.ts';
import type { ReplicaName } from '../../../core/ids.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';

/** The results of its steps name no digest version. */
export async function forgetDigestVersion(
  { files, config }: AgentContext,
  replica: ReplicaName,
): Promise<void> {
  const store = new RecordStore({
    files,
    stateDir: config.stateDir,
    replica,
    now: () => new Date(0),
  });
  await store.locked(async ({ record, write }) => {
    if (!record?.migration) throw new Error('no migration is in progress');
    const results = structuredClone(record.migration.results);
    for (const { info } of results) delete info['digestVersion'];
    const next = { ...record, migration: { ...record.migration, results } };
    await write({ next, audit: { event: 'test', by: 'test', details: {} } });
  });
}
