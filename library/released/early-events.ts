/** What 0.13.0 exported as its guard. worker/temporal/early-queries.ts has replaced it. */
import type { WorkflowInterceptors } from '@temporalio/workflow';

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
