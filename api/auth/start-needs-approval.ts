/**
 * Requires the role `approve` for a start whose policy requires no approval, because such a start
 * is itself the approval of the cutovers. Otherwise one person would decide what should take two. A
 * plan changes nothing, so the role of the route suffices.
 */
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
