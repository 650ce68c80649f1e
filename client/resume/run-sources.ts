/** What may know of a run whose workflow is gone: Temporal, the store and the machines. */
import type { PlacedReplica, Recalled, RecallRequest } from '../../activities/contract.ts';
import type { Account, DescribedWorkflow } from '../../core/situation/answers.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';

/** A subject's latest workflow, as Temporal describes it. */
export interface LatestRun extends DescribedWorkflow {
  readonly id: string | null;
  /** The fleet that has started a cluster's workflow. */
  readonly fleet?: string | undefined;
  /** A migration's phase, or its stage before that, if the namespace has the search attribute. */
  readonly phase?: string | undefined;
}

export interface RunSources {
  latest(workflowId: string): Promise<LatestRun | null>;
  /** The argument of the latest workflow: its request, or the state that it continued with. */
  argumentOf(workflowId: string): Promise<unknown>;
  /** The accounts in a workflow's status; undefined if it does not answer soon, or has none. */
  accounts?(workflowId: string): Promise<readonly Account[] | undefined>;
  /** The clusters of this fleet's rollout whose workflows were terminated a short time ago. */
  goneClusters?(fleet: string, rolloutId: string): Promise<string[]>;
  /** Null if there is no store, or if it does not answer soon. */
  recall(request: RecallRequest): Promise<Recalled | null>;
  records(replicas: readonly PlacedReplica[], withInput?: boolean): Promise<PlacedRecord[]>;
}

/** The parts of a rollout all ask the same about it. */
export function askingOnce(sources: RunSources): RunSources {
  const answers = new Map<string, Promise<unknown>>();
  const once = <Answer>(question: unknown, ask: () => Promise<Answer>): Promise<Answer> => {
    const key = JSON.stringify(question);
    if (!answers.has(key)) answers.set(key, ask());
    return answers.get(key) as Promise<Answer>;
  };
  return {
    latest: (workflowId) => once(workflowId, () => sources.latest(workflowId)),
    accounts: (workflowId) => once([workflowId], async () => sources.accounts?.(workflowId)),
    recall: (request) => once(request, () => sources.recall(request)),
    goneClusters: async (fleet, id) => (await sources.goneClusters?.(fleet, id)) ?? [],
    argumentOf: (workflowId) => sources.argumentOf(workflowId),
    records: (replicas, withInput) => sources.records(replicas, withInput),
  };
}
