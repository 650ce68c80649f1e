/**
 * Keeps a query from making a run impossible to replay.
 *
 * A query's task carries the history as it is when a worker takes the task. That history can end
 * with events, such as a timer or a signal, for which no workflow task has completed. The SDK (1.27
 * and 1.28) runs them at the time of an earlier task, or of an attempt that has failed, and keeps
 * the result in its cache. The real task then records commands that a replay does not issue.
 *
 * This worker fails such a query, which makes the SDK drop the cached run, and the client asks
 * again (client/temporal/run-query.ts). It never fails a workflow task or a replay.
 *
 * The events that the code saw last are settled if the SDK has read further, because it stops only
 * at a completed task or at the history's end. A final completion without commands may
 * or may not be read, so there the server is asked. An interceptor could not do that.
 */
import proto from '@temporalio/proto';
import { Worker } from '@temporalio/worker';
import pTimeout from 'p-timeout';

const { WorkflowActivationCompletion } = proto.coresdk.workflow_completion;

/** The SDK gives this id to a query that came in a task of its own. */
const ownTask = 'legacy_query';

/** How long to wait for the server's answer. The run's next task waits meanwhile, and has 10 s. */
const askWithinMs = 3_000;

const message = 'The query brought events before their workflow task. Query again.';

type Handler = Worker['handleActivation'];

export class QueryGuardedWorker extends Worker {
  /** The history's length when a cached run's code last ran, if that was a replay. */
  readonly #replayedTo = new WeakMap<object, number>();

  protected override async handleActivation(
    ...[run, task]: Parameters<Handler>
  ): ReturnType<Handler> {
    const { runId, jobs, historyLength, isReplaying } = task.activation;
    const query = jobs[0]?.queryWorkflow;
    if (run && query?.queryId === ownTask && this.#replayedTo.get(run) === historyLength) {
      if (!(await this.#isSettled({ workflowId: run.info.workflowId, runId }, historyLength))) {
        const failed = { runId, failed: { failure: { message } } };
        const completion = WorkflowActivationCompletion.encodeDelimited(failed).finish();
        return { state: run, output: { close: false, completion } };
      }
      this.#replayedTo.delete(run);
    }
    const handled = await super.handleActivation(run, task);
    if (handled.state && !query) {
      if (isReplaying) this.#replayedTo.set(handled.state, historyLength);
      else this.#replayedTo.delete(handled.state);
    }
    return handled;
  }

  /** Whether the run has closed, or has no open task and at most a completion after `length`. */
  async #isSettled(
    execution: { readonly workflowId: string; readonly runId: string },
    length: number,
  ): Promise<boolean> {
    const { namespace } = this.options;
    const asked = this.connection?.workflowService.describeWorkflowExecution({
      namespace,
      execution,
    });
    const run =
      asked &&
      (await pTimeout(asked, { milliseconds: askWithinMs, fallback: () => null }).catch(
        () => null,
      ));
    const info = run?.workflowExecutionInfo;
    if (info?.closeTime) return true;
    const unread = Number(info?.historyLength) - length;
    return !run?.pendingWorkflowTask && (unread === 0 || unread === 1);
  }
}
