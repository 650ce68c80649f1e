/**
 * Keeps a query from making a run impossible to replay.
 *
 * A query's task carries the history as it is when a worker takes the task. That history can end
 * with events, such as a timer or a signal, whose workflow task has not started yet. The SDK (1.27)
 * runs them at the time of the previous task and keeps the result in its cache. The real task then
 * records commands that a replay, which sees the events at the later time, does not issue.
 *
 * This interceptor fails such a query, which makes the SDK drop the cached run. The client asks
 * again (client/temporal/run-query.ts). It never fails a workflow task or a replay: two real tasks
 * have the same time too if the server's clock was set back, and that run must stay readable.
 */
import type { WorkflowInterceptors } from '@temporalio/workflow';

/**
 * Must use nothing outside its own body: worker/control/released-workflows.ts copies it as text.
 */
export function interceptors(): WorkflowInterceptors {
  let last = { time: '', historyLength: 0, wasEarly: false };
  return {
    internals: [
      {
        activate(input, next) {
          const { jobs, timestamp, isReplaying } = input.activation;
          const historyLength = input.activation.historyLength ?? 0;
          const query = jobs?.[0]?.queryWorkflow;
          if (!query) {
            const time = `${String(timestamp?.seconds)}.${timestamp?.nanos}`;
            // One task may activate the run several times with the same history.
            const isEarly = historyLength > last.historyLength || last.wasEarly;
            const wasEarly = isReplaying === true && time === last.time && isEarly;
            last = { time, historyLength, wasEarly };
          } else if (last.wasEarly && historyLength === last.historyLength) {
            // The SDK gives this id to a query that came in a task of its own.
            // The only argument that clients send is `runIsClosed`.
            if (query.queryId === 'legacy_query' && !query.arguments?.length) {
              throw new Error('The query brought events before their workflow task. Query again.');
            }
          }
          next(input);
        },
      },
    ],
  };
}
