/** For tests that call a check directly, on files that they make themselves. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished } from 'vitest';

import { remove } from './events.ts';
import { Machine, treeOf, type Setting } from './machine.ts';

export function emptyMachine(setting: Setting = {}): Machine {
  const root = mkdtempSync(join(tmpdir(), 'binding-'));
  onTestFinished(() => remove(root));
  return new Machine(root, setting);
}

/** Expects the call to throw this error, and to leave every file of the machine as it is. */
export async function expectRefusal(
  { root }: Machine,
  code: string,
  call: () => Promise<unknown>,
): Promise<void> {
  const before = treeOf(root);
  await expect(call()).rejects.toMatchObject({ code });
  expect(treeOf(root)).toEqual(before);
}
