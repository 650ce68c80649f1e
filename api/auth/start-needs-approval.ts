/** The check of a start as earlier releases exported it. The server uses start-role.ts. */
import { fail } from '../../core/errors.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import type { Asker } from '../requests/idempotent-changes.ts';
import { allows } from './authentication.ts';

const required = 'approve';

type Approval = MigrationInput['policy']['approval'] | RolloutPolicy['approval'];

/**
 * @param asksNobody the policy settings under which at least one cutover needs no approval
 * @throws `auth.approval`
 * @public
 */
export function requireApprover(
  { role }: Pick<Asker, 'role'>,
  start: {
    /** `start the migration of kv/n1`. */
    readonly action: string;
    readonly approval: Approval;
    readonly asksNobody: readonly Approval[];
  },
): void {
  const { action, approval, asksNobody } = start;
  if (!asksNobody.includes(approval) || allows(role, required)) return;
  const setting = `policy.approval "${approval}"`;
  throw fail('auth.approval', { action, setting, required, actual: role });
}
