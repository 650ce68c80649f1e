/** Lines of a fleet's rollout in the audit log. Pure. */
import type { AuditEntry } from '../../activities/contract.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import type { FleetState } from './state.ts';

/**
 * @param line its `key` distinguishes it from another line of the same action; by default its time
 *   does
 */
export function fleetLine(
  { request }: FleetState,
  line: Pick<AuditEntry, 'action' | 'reason'> & { readonly by?: string; readonly key?: string },
): AuditEntry {
  const { fleet, rolloutId, snapshot } = request;
  const { by = 'quorumshift', action, reason, key = `${Date.now()}` } = line;
  const subject = fleetWorkflowId(fleet);
  const id = `${subject}/${rolloutId}/${action}/${key}`;
  return { id, by, action, subject, reason, digests: [snapshot] };
}
