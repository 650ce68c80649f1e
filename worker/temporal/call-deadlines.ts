/** Gives every call to Temporal a deadline. Without one, a call to a hung server never ends. */
import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';

/** The same as in the SDK's workers. */
const ordinaryMs = 30_000;

/** The server answers a long poll within a minute, and the SDK then repeats it. */
const longPollMs = 70_000;

const longPolls =
  /\/(Poll\w+|GetWorkflowExecutionHistory|UpdateWorkflowExecution|ExecuteMultiOperation)$/;
const reads = /\/(Describe|List|Count)\w+$/;

/** A deadline of the caller's own stays. It covers all attempts of the call. */
export function callDeadlines(readMs: number = ordinaryMs): Interceptor {
  return (options, nextCall) => {
    const { path } = options.method_definition;
    const withinMs = longPolls.test(path) ? longPollMs : reads.test(path) ? readMs : ordinaryMs;
    const deadline = options.deadline ?? Date.now() + withinMs;
    return new InterceptingCall(nextCall({ ...options, deadline }));
  };
}
