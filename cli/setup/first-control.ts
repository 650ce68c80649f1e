/** What the first control machine needs before its files: a user, and the key that signs orders. */
import { existsSync } from 'node:fs';

import {
  appendKeys,
  createSigningKey,
  readSigningKey,
  signingKeyFile,
  trustedKeysFile,
} from '../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../control/signing/signatures.ts';
import { fail } from '../../core/errors.ts';
import { configPath, keyDir, type Role } from '../../core/installed-paths.ts';
import { runTool } from '../../storage/os/run-command.ts';

/**
 * Checks that `--first` is used by root, and for a new control plane.
 * @throws `usage.invalid`
 */
export function requireFirstControl(role: Role, root: string): void {
  if (role !== 'control' || root !== '/' || process.geteuid?.() !== 0)
    throw fail('usage.invalid', {
      reason: '--first is for "setup control", as root and without --root',
    });
  if (existsSync(configPath(role)) && !existsSync(trustedKeysFile(keyDir))) {
    const reason = `${configPath(role)} exists, so this control plane is not new; switch signing on as in docs/operate/security.md`;
    throw fail('usage.invalid', { reason });
  }
}

/** Keeps what exists. @returns what it has created */
export async function createUserAndKey(user: string): Promise<string[]> {
  const created: string[] = [];
  if ((await runTool('id', ['-u', user]).catch(() => null)) === null) {
    await runTool('useradd', ['--system', '--user-group', '--shell', '/bin/false', user]);
    created.push(`the user ${user}`);
  }
  if (!existsSync(trustedKeysFile(keyDir))) {
    if (!existsSync(signingKeyFile(keyDir))) await createSigningKey(keyDir);
    const key = publicKeyOf(await readSigningKey(keyDir));
    await appendKeys(keyDir, [{ role: 'orders', name: 'api', key, isRevoked: false }]);
    created.push(`the key that signs orders, ${signingKeyFile(keyDir)}`);
  }
  await runTool('chown', ['-R', user, keyDir]);
  return created;
}
