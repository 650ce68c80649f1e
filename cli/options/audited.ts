/** The audit lines of a command that changes the control plane on its own machine. */
import { randomUUID } from 'node:crypto';

import type { ControlStore } from '../../control/store/control-store.ts';
import { QuorumshiftError } from '../../core/errors.ts';
import { identity } from '../connection/identity.ts';

/**
 * Makes the change once its audit line is durable. A second line records the outcome.
 * @param change the action, such as `token.create`, begins with the kind of its subject
 */
export async function audited<T>(
  store: ControlStore,
  change: {
    readonly action: string;
    readonly name: string;
    readonly reason: string;
    readonly subject?: string;
  },
  work: () => Promise<T>,
): Promise<T> {
  const { action, name, reason } = change;
  const [kind] = action.split('.');
  const { subject = `${kind}/${name}` } = change;
  const id = `${kind}/${randomUUID()}`;
  const fact = { by: identity(), action, subject, reason, digests: [] };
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
