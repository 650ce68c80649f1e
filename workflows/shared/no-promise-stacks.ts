/**
 * Spares workflows a stack trace for each promise. The SDK takes one by `new Error()` whenever a
 * promise is made, for its query `__stack_trace`, and has no setting against that
 * (temporalio/sdk-typescript#1587). It makes a replay take 50% longer, and the status says better
 * what a workflow waits for.
 *
 * So in workflows an error without a message has no stack. All others keep theirs. This module is
 * loaded once for all runs (worker/control/workflow-bundle.ts).
 */
const withoutBareStacks: ErrorConstructor = new Proxy(Error, {
  construct(Plain, given: unknown[], Made): Error {
    if (Made !== withoutBareStacks) return Reflect.construct(Plain, given, Made) as Error;
    if (given.length > 0) return Reflect.construct(Plain, given) as Error;
    return Object.create(Plain.prototype) as Error;
  },
});

globalThis.Error = withoutBareStacks;
