/** A validator may print secrets, so its output stays in a private file on the machine (SITE-8). */
import { join } from 'node:path';

import type { ReplicaName } from '../../core/ids.ts';
import { removeFile, replaceFile } from '../../storage/files/replace-file.ts';

/** It is not beside the record, because a plan must not create a replica's directory. */
export function serverOutputFile(stateDir: string, { cluster, member }: ReplicaName): string {
  return join(stateDir, 'validator', cluster, `${member}.log`);
}

/** @param output null removes the file */
export async function keepOutput(file: string, output: string | null): Promise<void> {
  if (output === null) return removeFile(file);
  const bytes = Buffer.from(output);
  await replaceFile(file, { bytes, mode: 0o600 }, { follows: false, directoryMode: 0o700 });
}
