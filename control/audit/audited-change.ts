/** The two audit lines of a change that a process makes in the store itself. */
import { randomUUID } from 'node:crypto';

import { QuorumshiftError } from '../../core/errors.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { AuditFact } from './audit-chain.ts';

/** Makes the change once its audit line is durable. A second line records the outcome. */
export async function auditedChange<Result>(
  store: ControlStore,
  change: Pick<AuditFact, 'by' | 'action' | 'subject' | 'reason'> &
    Partial<Pick<AuditFact, 'role' | 'digests'>>,
  work: () => Promise<Result>,
): Promise<Result> {
  const id = `${change.action.split('.')[0]}/${randomUUID()}`;
  const fact = { digests: [], ...change };
  await store.audit.append({ id, ...fact });
  const ended = (outcome: string) => store.audit.append({ id: `${id}/outcome`, ...fact, outcome });
  try {
    const result = await work();
    await ended('done');
    return result;
  } catch (error) {
    if (error instanceof QuorumshiftError) await ended(`failed: ${error.code}`);
    throw error;
  }
}
