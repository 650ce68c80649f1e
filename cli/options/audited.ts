/** The audit lines of a command that changes the control plane on its own machine. */
import { auditedChange } from '../../control/audit/audited-change.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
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
  return auditedChange(store, { by: identity(), action, subject, reason }, work);
}
