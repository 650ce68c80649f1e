#!/usr/bin/env node
// The command line's entry: the program itself is cli/main.ts, compiled. It starts from a bundle of
// its modules (scripts/command-bundles.mjs), which loads faster.
import { existsSync, statSync } from 'node:fs';

const compiled = new URL('../dist/', import.meta.url);
const main = new URL('cli/main.js', compiled);
const [, , command] = process.argv;
const isOffline = ['inspect', 'verify', 'copy', 'export', 'import'].includes(command);
const isClient = ['status', 'list', 'cluster', 'fleet', 'schedule'].includes(command);
const bundleName = isOffline ? 'offline' : isClient ? 'status' : 'commands';
const bundle = new URL(`${bundleName}/main.js`, compiled);

const changedMs = (url) => statSync(url, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** Whether nothing was compiled since; only a checkout keeps the compiler's record. */
const isBundled = () => changedMs(bundle) > changedMs(new URL('.tsbuildinfo', compiled));

if (existsSync(main)) {
  await import((isBundled() ? bundle : main).href);
} else {
  console.error('quorumshift is not built yet: run "npm run build" in its directory.');
  process.exitCode = 1;
}
