/**
 * Settings of V8 for a command that does bulk work. Beside the native part, JavaScript runs once
 * for a megabyte. Node 20 would compile it for speed all the same, which takes a tenth of the
 * processor time and 10 MB, and would give its young objects 24 MB more as the work goes on.
 * Later versions have other settings, and keep their own.
 */
import { setFlagsFromString } from 'node:v8';

import { nativePart } from '../storage/native-part.ts';

/** Of bytecode that a function has run, in bytes. What runs for each entry still gets there. */
const interruptBudget = 2_000_000;

export function setUpForBulk(): void {
  if (!process.versions.node.startsWith('20.') || nativePart === null) return;
  setFlagsFromString(`--interrupt-budget=${interruptBudget}`);
  setFlagsFromString('--semi-space-growth-factor=1');
}
