/**
 * The keys that `dev` and the demo make for themselves, so that only their own account can sign
 * orders. That account's commands, programs and further agents find them through dev-discovery.ts.
 */
import { existsSync } from 'node:fs';
import { lstat, mkdir } from 'node:fs/promises';
import { join } from 'node:path';

import {
  appendKeys,
  createSigningKey,
  readSigningKey,
  readTrustedKeys,
  signingKeyFile,
  trustedKeysFile,
  type TrustedKey,
} from '../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../control/signing/signatures.ts';
import { fail } from '../../core/errors.ts';
import { agentConfigSchema, type AgentConfig } from '../../schemas/agent-config.ts';

/** Keeps the key of an earlier run, which has signed its schedules. @throws `key.unusable` */
export async function ensureOrderKey(keyDir: string): Promise<void> {
  await mkdir(keyDir, { recursive: true, mode: 0o700 });
  const { uid, mode } = await lstat(keyDir);
  if (uid !== process.geteuid?.() || (mode & 0o077) !== 0) {
    const reason = 'its directory must belong to the user who runs dev, and have mode 700';
    throw fail('key.unusable', { file: signingKeyFile(keyDir), reason });
  }
  await trust(keyDir, [{ role: 'orders', name: 'dev', key: await keyIn(keyDir) }]);
}

/** Enrolls the machine, unless it has keys of its own. @returns its configuration with the keys */
export async function withDevKeys(config: AgentConfig, keyDir: string): Promise<AgentConfig> {
  if (config.signing?.keyDir !== undefined) return config;
  const own = join(keyDir, 'machines', config.host);
  const machine = { role: 'machine', name: config.host, key: await keyIn(own) } as const;
  await trust(keyDir, [machine]);
  await trust(own, [{ role: 'orders', name: 'dev', key: await keyIn(keyDir) }, machine]);
  return agentConfigSchema.parse({ ...config, signing: { ...config.signing, keyDir: own } });
}

async function keyIn(keyDir: string): Promise<string> {
  if (!existsSync(signingKeyFile(keyDir))) return createSigningKey(keyDir);
  return publicKeyOf(await readSigningKey(keyDir));
}

async function trust(keyDir: string, keys: Omit<TrustedKey, 'isRevoked'>[]): Promise<void> {
  const present = existsSync(trustedKeysFile(keyDir)) ? await readTrustedKeys(keyDir) : [];
  const lacking = keys.filter(({ key }) => !present.some((one) => one.key === key));
  await appendKeys(
    keyDir,
    lacking.map((one) => ({ ...one, isRevoked: false })),
  );
}
