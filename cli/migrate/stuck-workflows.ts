/**
 * Replaces a workflow whose task keeps failing, once. Nobody else could, because the command's
 * Temporal server is private. The new workflow continues as after any resume, and keeps the holds.
 */
import { ClusterClient } from '../../client/temporal/cluster-client.ts';
import { failingTask, type FailingTask } from '../../client/temporal/failing-task.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { queryRun } from '../../client/temporal/run-query.ts';
import { WorkflowCalls, type ClientOptions } from '../../client/temporal/workflow-calls.ts';
import { fail } from '../../core/errors.ts';
import { clusterWorkflowId, groupLeaseWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import { subjectText } from '../../core/situation/commands.ts';

/** A workflow must fail at two looks, which are further apart than a task's time-out. */
const lookEveryMs = 11_000;

/** A workflow that does not answer is mentioned after about a minute. */
const silentLooks = 4;

/** Enough for a replay on a busy machine. */
const queryMs = 8_000;

interface Watched {
  readonly workflowId: string;
  readonly query: string;
  readonly resume: () => Promise<unknown>;
}

export class StuckWorkflows {
  readonly #calls: WorkflowCalls;
  readonly #watched: readonly Watched[];
  readonly #say: (text: string) => void;
  /** The runs that failed at the last look. */
  #suspects: readonly string[] = [];
  readonly #replaced = new Set<string>();
  /** Terminated, and not yet resumed, as after a call that a busy server has not answered. */
  readonly #unresumed = new Set<Watched>();
  /** By workflow id, the looks in a row at which it has not answered for another reason. */
  readonly #silences = new Map<string, number>();
  #dueMs = 0;

  constructor(
    options: ClientOptions,
    rollout: { readonly cluster: string; readonly members: readonly { readonly member: string }[] },
    say: (text: string) => void,
  ) {
    const { cluster, members } = rollout;
    const form = { ifInterrupted: true };
    this.#calls = new WorkflowCalls(options);
    this.#say = say;
    this.#watched = [
      {
        workflowId: clusterWorkflowId(cluster),
        query: 'clusterStanding',
        resume: () => new ClusterClient(options).resume(cluster, form),
      },
      ...members.map(({ member }) => ({
        workflowId: replicaWorkflowId({ cluster, member }),
        query: 'status',
        resume: () => new MigrationClient(options).resume({ cluster, member }, form),
      })),
      // The next migration that asks for the lock starts its workflow.
      { workflowId: groupLeaseWorkflowId(cluster), query: 'leaseStatus', resume: async () => {} },
    ];
  }

  /** Does nothing until the next look is due. @throws `migrate.workflow-stuck` */
  async attend(): Promise<void> {
    await this.#resume();
    if (performance.now() < this.#dueMs) return;
    const found = await Promise.all(this.#watched.map((one) => this.#look(one)));
    const before = this.#suspects;
    this.#suspects = found.flatMap((one) => one?.runId ?? []);
    this.#dueMs = performance.now() + lookEveryMs;
    for (const [i, watched] of this.#watched.entries()) {
      const failing = found[i];
      if (failing && before.includes(failing.runId)) await this.#replace(watched, failing);
    }
    await this.#resume();
  }

  async #look({ workflowId, query: name }: Watched): Promise<FailingTask | null> {
    const { client } = this.#calls;
    const run = await this.#calls.describe(workflowId);
    if (run?.status.name !== 'RUNNING') return null;
    const asked = { workflowId, runId: run.runId, name, withinMs: queryMs };
    const { unanswered } = await queryRun(client, asked);
    const failing = unanswered && (await failingTask(client, run, unanswered));
    const looks = unanswered && !failing ? (this.#silences.get(workflowId) ?? 0) + 1 : 0;
    this.#silences.set(workflowId, looks);
    if (looks === silentLooks)
      this.#say(`waiting for the workflow of ${subjectText(workflowId)}: ${unanswered?.reason}`);
    return failing;
  }

  async #replace(watched: Watched, failing: FailingTask): Promise<void> {
    const { workflowId, runId, reason, needsRelease } = failing;
    const subject = subjectText(workflowId);
    if (needsRelease !== null || this.#replaced.has(workflowId)) {
      const actual = needsRelease
        ? `release ${needsRelease} has worked on it`
        : 'it was replaced once';
      throw fail('migrate.workflow-stuck', { subject, actual, reason });
    }
    const delay = workflowId.startsWith('group/') ? ', which may take 30 minutes' : '';
    this.#say(`replacing the workflow of ${subject}${delay}, because ${reason}`);
    this.#unresumed.add(watched);
    await this.#calls.client.workflow.getHandle(workflowId, runId).terminate(reason);
    this.#replaced.add(workflowId);
  }

  async #resume(): Promise<void> {
    for (const watched of this.#unresumed) {
      await watched.resume();
      this.#unresumed.delete(watched);
    }
  }
}
