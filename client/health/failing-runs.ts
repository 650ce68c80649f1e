/** Finds the workflows whose task keeps failing, and which therefore report nothing (OPS-14). */
import type { Client } from '@temporalio/client';

import { describeWorkflow, lenientClient } from '../../activities/control/describe-workflow.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { freezeLifted } from '../../core/temporal/freeze-lifted.ts';
import { failingTask } from '../temporal/failing-task.ts';

const types = ['migrateFleet', 'migrateCluster', 'migrateReplica', 'groupLease'];
const query = `ExecutionStatus = 'Running' AND WorkflowType IN (${types.map((one) => `'${one}'`).join(', ')})`;

/**
 * How many workflows one round examines. Each costs a call, so a larger fleet takes several rounds.
 */
const mostInRound = 1_000;

/**
 * Watches for failing runs. It notifies only in the second round that finds a run, because a
 * rolling upgrade takes a moment.
 */
export class FailingRunWatch {
  #waiting: string[] = [];
  /** The run that was failing, by its workflow id. */
  readonly #found = new Map<string, string>();

  async look(client: Client, store: Pick<ControlStore, 'notices'>): Promise<void> {
    if (this.#waiting.length === 0) {
      for await (const { workflowId } of lenientClient(client).workflow.list({ query }))
        this.#waiting.push(workflowId);
    }
    for (const id of new Set([...this.#found.keys(), ...this.#waiting.splice(0, mostInRound)])) {
      const run = await describeWorkflow(client, id);
      const failing = run && (await failingTask(client, run));
      const before = this.#found.get(id);
      this.#found.delete(id);
      if (failing === null) continue;
      const { runId, reason, remedy, isSlow, needsRelease } = failing;
      this.#found.set(id, runId);
      // Temporal records the attempt after a signal, which shows a failure that timeouts hide.
      if (isSlow && before !== runId)
        await client.workflow
          .getHandle(id, runId)
          .signal(freezeLifted)
          .catch(() => {});
      if (before !== runId) continue;
      await store.notices.put({
        // Later rounds and other workers compute the same id, so the notification is sent once.
        id: `${id}/${runId}/failing/${needsRelease ?? (isSlow ? 'slow' : 'replace')}`,
        kind: 'failed',
        subject: id,
        text: `The workflow of ${subjectText(id)} does nothing, because ${reason}. ${remedy}.`,
      });
    }
  }
}
