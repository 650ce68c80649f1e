/** Reads the control store and the machines' records for a client that continues a run. */
import { proxyActivities } from '@temporalio/workflow';

import type {
  BindingAnswer,
  ControlActivities,
  OpenRollouts,
  PlacedReplica,
  Recalled,
  RecallRequest,
} from '../../activities/contract.ts';
import { hostControlTaskQueue } from '../../core/ids.ts';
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
}

export function readRecords(given: {
  readonly replicas: readonly PlacedReplica[];
  readonly withInput: boolean;
  readonly waitMs: number;
}): Promise<PlacedRecord[]> {
  const { replicas, withInput, waitMs } = given;
  const read = async (placed: PlacedReplica): Promise<PlacedRecord> => {
    const agent = proxyActivities<ControlActivities>({
      ...askAgent,
      scheduleToCloseTimeout: waitMs,
      startToCloseTimeout: waitMs,
      taskQueue: hostControlTaskQueue(placed.host),
    });
    const record = await readRecord(agent, placed.replica, withInput);
    return record === undefined ? placed : { ...placed, record };
  };
  return Promise.all(replicas.map(read));
}
