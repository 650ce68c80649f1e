/** Asks a Vault server about its seal. It answers that without a token, and while it is sealed. */
import { z } from 'zod';

import { hasVaultApi } from '../../../core/raft/programs.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { ServerApi } from './server-api.ts';

const sealSchema = z.object({
  type: z.string(),
  recovery_seal: z.boolean().default(false),
  t: z.int(),
  n: z.int(),
  progress: z.int(),
});

const backendSchema = z.object({
  healthy: z.boolean(),
  backends: z.array(z.object({ healthy: z.boolean() })).nullish(),
});

export interface UnsealKeys {
  readonly needed: number;
  readonly existing: number;
  /** Since it was sealed. */
  readonly entered: number;
}

/** Null for a server that unseals itself, that has no seal, or that does not tell. */
export async function unsealKeys(access: ServerAccess | null): Promise<UnsealKeys | null> {
  if (!hasVaultApi(access?.kind)) return null;
  const seal = await new ServerApi(access).get('sys/seal-status', sealSchema).catch(() => null);
  // With an automatic seal, the numbers are those of the recovery keys.
  if (seal?.type !== 'shamir' || seal.recovery_seal) return null;
  return { needed: seal.t, existing: seal.n, entered: seal.progress };
}

/**
 * The result of the server's own last test of its seals, of which one is enough to unseal it.
 * @throws StatusError from a version without `sys/seal-backend-status`, else Error
 */
export async function isSealHealthy(access: ServerAccess): Promise<boolean> {
  const api = new ServerApi(access);
  const { healthy, backends } = await api.get('sys/seal-backend-status', backendSchema);
  return healthy || (backends ?? []).some((backend) => backend.healthy);
}
