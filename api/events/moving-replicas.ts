/**
 * Finds the migrations that are making progress, so that their charts are complete before anybody
 * opens them. It reads Temporal's visibility store, and queries no workflow.
 */
import type { Client } from '@temporalio/client';

import { runPage, type Run } from '../../client/temporal/run-page.ts';
import { parseReplica, type ReplicaName } from '../../core/ids.ts';

/** As often as a replica is measured. */
const everyMs = 5_000;

/** The newest running migrations that are listed. */
const mostListed = 100;

/** Each costs a short workflow in every round, and must leave room for those that people watch. */
const mostReported = 8;

/** The server's shutdown waits for a list, which the client would retry while Temporal is down. */
const listWithinMs = 2_000;

const prefix = 'replica/';

type Listed = Pick<Run, 'workflowId' | 'attribute'>;

export class MovingReplicas {
  /** By workflow: its state in the previous list. Null before the first list. */
  #states: ReadonlyMap<string, string> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #listing: Promise<void> | null = null;

  start(temporal: Client, report: (replica: ReplicaName) => void): void {
    const request = { type: 'migrateReplica', prefix, limit: mostListed, cursor: null } as const;
    const list = () => runPage(temporal, { ...request, state: 'running' });
    const look = () => {
      this.#listing ??= temporal
        .withDeadline(Date.now() + listWithinMs, list)
        .then(({ items }) => this.among(items).forEach((replica) => report(replica)))
        // The next round tries again, and every request reports a Temporal server that is down.
        .catch(() => {})
        .finally(() => (this.#listing = null));
    };
    this.#timer = setInterval(look, everyMs).unref();
  }

  /** Those that run a step, and those that have run one since the previous list. */
  among(runs: readonly Listed[]): ReplicaName[] {
    const before = this.#states;
    this.#states = new Map(runs.map((run) => [run.workflowId, stateOf(run)]));
    const hasChanged = (run: Listed) =>
      before !== null && before.get(run.workflowId) !== stateOf(run);
    return runs
      .filter((run) => runsStep(run) || hasChanged(run))
      .slice(0, mostReported)
      .map(({ workflowId }) => parseReplica(workflowId.slice(prefix.length)));
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#listing;
  }
}

/** A soak may last for days, and its probes and comparisons do not count as progress. */
function stateOf({ attribute }: Listed): string {
  const phase = attribute('QuorumshiftPhase');
  return phase?.startsWith('soak') === true ? 'soak' : `${phase} ${attribute('QuorumshiftState')}`;
}

function runsStep(run: Listed): boolean {
  return run.attribute('QuorumshiftState') === 'running' && stateOf(run) !== 'soak';
}
