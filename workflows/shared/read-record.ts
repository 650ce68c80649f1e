/** Reads a replica's record from whichever agent answers for its machine. */
import type { BindingAnswer, ControlActivities } from '../../activities/contract.ts';
import { contractVersion, type ReplicaName } from '../../core/ids.ts';

/** Null if the machine has no record, and undefined if its agent has not answered. */
export async function readRecord(
  agent: Pick<ControlActivities, 'ping' | 'readBinding'>,
  replica: ReplicaName,
  withInput: boolean,
): Promise<BindingAnswer | null | undefined> {
  try {
    const { agentId } = await agent.ping();
    return await agent.readBinding({
      contractVersion,
      agentId,
      replica,
      withHolds: true,
      ...(withInput && { withInput }),
    });
  } catch {
    return undefined;
  }
}
