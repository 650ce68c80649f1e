/** What may know of a run whose workflow is gone: Temporal, the store and the machines. */
import type { PlacedReplica, Recalled, RecallRequest } from '../../activities/contract.ts';
import type { RunState } from '../../core/temporal/run-state.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';

/** A subject's latest workflow, as Temporal describes it. */
export interface LatestRun {
  readonly id: string | null;
  readonly run: RunState;
  /** Null unless it has completed. */
  readonly outcome: string | null;
  readonly startedMs: number;
  /** The fleet that has started a cluster's workflow. */
  readonly fleet?: string | undefined;
}

export interface RunSources {
  latest(workflowId: string): Promise<LatestRun | null>;
  /** The argument of the latest workflow: its request, or the state that it continued with. */
  argumentOf(workflowId: string): Promise<unknown>;
  /** Null if there is no store, or if it does not answer soon. */
  recall(request: RecallRequest): Promise<Recalled | null>;
  records(replicas: readonly PlacedReplica[], withInput?: boolean): Promise<PlacedRecord[]>;
}
