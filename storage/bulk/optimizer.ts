/**
 * When Node 20 optimizes the JavaScript of a bulk command. With the native addon, most families run
 * JavaScript once per megabyte, and optimizing that takes a tenth of the processor time and 10 MB.
 * A family that converts each entry in JavaScript loses more than that while it waits.
 */
import { setFlagsFromString } from 'node:v8';

/** In bytes of bytecode that a function has run. `usual` is V8's default. */
const interruptBudget = { usual: 67_584, deferred: 2_000_000 };

let isDeferred = false;

export function deferOptimization(): void {
  isDeferred = true;
  setFlagsFromString(`--interrupt-budget=${interruptBudget.deferred}`);
}

/** Undoes {@link deferOptimization}, and leaves every other process as it is. */
export function expectWorkPerEntry(): void {
  if (!isDeferred) return;
  isDeferred = false;
  setFlagsFromString(`--interrupt-budget=${interruptBudget.usual}`);
}
