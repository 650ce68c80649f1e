/** A validator may print secrets, so its output stays in a private file on the machine (SITE-8). */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import type { ReplicaName } from '../../core/ids.ts';

/** It is not beside the record, because a plan must not create a replica's directory. */
export function serverOutputFile(stateDir: string, { cluster, member }: ReplicaName): string {
  return join(stateDir, 'validator', cluster, `${member}.log`);
}

/** @param output null removes the file */
export async function keepOutput(file: string, output: string | null): Promise<void> {
  if (output === null) return rm(file, { force: true });
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(file, output, { mode: 0o600 });
}
