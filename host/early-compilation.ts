/**
 * A storage host is idle until a migration begins, and then every append counts. Node 20 optimizes
 * a function only after much use, so the first 2,000 appends take three times as much processor
 * time as later ones. With this budget, optimization happens after about 500. Later versions of
 * Node optimize after 400 calls by default.
 */
import { setFlagsFromString } from 'node:v8';

/** In bytes of bytecode that a function has run. V8's default is 67,584. */
const interruptBudget = 10_000;

/** Called after startup, because code that runs only at startup is not worth optimizing. */
export function compileEarly(): void {
  const isNode20 = process.versions.node.startsWith('20.');
  if (isNode20) setFlagsFromString(`--interrupt-budget=${interruptBudget}`);
}
