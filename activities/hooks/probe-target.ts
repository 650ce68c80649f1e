/** Runs the probe of a migration that has cut over, outside a step. */
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import type { Migration } from '../../storage/binding/migration/copies.ts';
import { recordStore, type AgentContext } from '../agent-context.ts';
import { runHookOn } from './hook-step.ts';

const failures = ['hook.failed', 'probe.wrong-backend', 'probe.backend-unused'] as const;

/**
 * @returns how the probe has failed; null if it has passed, or if there is none
 * @throws `hook.still-running`; `record.superseded` if the migration has another phase or owner
 */
export async function probeTarget(
  context: AgentContext,
  migration: Migration,
  signal: AbortSignal,
): Promise<string | null> {
  const { id, claim, phase, input } = migration;
  const store = recordStore(context, input);
  const effect = <T>(launch: () => Promise<T>): Promise<T> =>
    store.locked(({ record }) => {
      if (record?.migration?.claim === claim && record.migration.phase === phase) return launch();
      throw fail('record.superseded', { step: phase, migration: id, actual: 'it has moved on' });
    });
  try {
    const probe = { hook: 'probe', on: 'new', phase: 'soak' } as const;
    await runHookOn(context, { ...probe, store, migration, signal, effect });
    return null;
  } catch (error) {
    if (failures.some((code) => hasCode(error, code))) return messageOf(error);
    throw error;
  }
}
