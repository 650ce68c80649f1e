/** Reads the control store and the machines' records for a client that continues a run. */
import { proxyActivities } from '@temporalio/workflow';

import type {
  BindingAnswer,
  ControlActivities,
  MemberAnswer,
  OpenRollouts,
  PlacedReplica,
  Recalled,
  RecallRequest,
} from '../../activities/contract.ts';
import { contractVersion, hostControlTaskQueue } from '../../core/ids.ts';
import { isNodeStopped } from '../../core/phases.ts';
import { askAgent } from '../shared/agent-calls.ts';
import { readRecord } from '../shared/read-record.ts';
import { storeCalls } from '../shared/store-calls.ts';

/** Without a request, it lists the rollouts that have not ended. */
export function recallRuns(request: RecallRequest | null): Promise<Recalled | OpenRollouts> {
  return request === null ? storeCalls().openRollouts() : storeCalls().recallRun(request);
}

export interface PlacedRecord extends PlacedReplica {
  /** Null if the machine has no record, and absent if its agent has not answered. */
  readonly record?: BindingAnswer | null;
  /** Of a node that its migration has stopped; absent unless its agent can tell. */
  readonly hasProcess?: boolean;
  /** Its agent cannot tell that, and its adapter does not answer. */
  readonly isSilent?: true;
}

export function readRecords(given: {
  readonly replicas: readonly PlacedReplica[];
  readonly withInput: boolean;
  readonly withNodes?: boolean;
  readonly waitMs: number;
}): Promise<PlacedRecord[]> {
  const { replicas, withInput, withNodes = false, waitMs } = given;
  const read = async (placed: PlacedReplica): Promise<PlacedRecord> => {
    const agent = proxyActivities<ControlActivities>({
      ...askAgent,
      scheduleToCloseTimeout: waitMs,
      startToCloseTimeout: waitMs,
      taskQueue: hostControlTaskQueue(placed.host),
    });
    const record = await readRecord(agent, placed.replica, withInput);
    if (record === undefined) return placed;
    if (!withNodes || !isNodeStopped(record?.mode ?? 'stopped', record?.phase ?? null))
      return { ...placed, record };
    const {
      raft = null,
      absence,
      hasAdapter,
    } = await agent
      .readMember({ contractVersion, agentId: null, replica: placed.replica, withPeers: true })
      .catch((): Partial<MemberAnswer> => ({}));
    if (raft !== null || absence !== undefined)
      return { ...placed, record, hasProcess: absence !== 'no-process' };
    return { ...placed, record, ...(hasAdapter === true && { isSilent: true }) };
  };
  return Promise.all(replicas.map(read));
}
