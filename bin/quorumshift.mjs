#!/usr/bin/env node
// The command line's entry: the program itself is cli/main.ts, compiled. Commands that only work on
// files start from a bundle of their modules (scripts/offline-bundle.mjs), which loads faster.
import { existsSync, statSync } from 'node:fs';

const compiled = new URL('../dist/', import.meta.url);
const main = new URL('cli/main.js', compiled);
const bundle = new URL('offline/main.js', compiled);
const offline = ['inspect', 'verify', 'copy', 'export', 'import'];

const changedMs = (url) => statSync(url, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** Whether nothing was compiled since; only a checkout keeps the compiler's record. */
const isBundled = () =>
  offline.includes(process.argv[2]) &&
  changedMs(bundle) > changedMs(new URL('.tsbuildinfo', compiled));

if (existsSync(main)) {
  await import((isBundled() ? bundle : main).href);
} else {
  console.error('quorumshift is not built yet: run "npm ci && npm run build" in its directory.');
  process.exitCode = 1;
}
