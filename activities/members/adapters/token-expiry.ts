/** Asks a server when the adapter's token expires, and renews Vault's periodic tokens. */
import { z } from 'zod';

import { hasVaultApi } from '../../../core/raft/programs.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { StatusError } from './http-call.ts';
import { ServerApi } from './server-api.ts';

const aclSchema = z.object({ ExpirationTime: z.string().nullish() });

/** Times are in seconds. */
const vaultSchema = z.object({
  data: z.object({
    expire_time: z.string().nullish(),
    period: z.number().default(0),
    role: z.string().default(''),
    accessor: z.string().default(''),
    orphan: z.boolean().default(true),
    ttl: z.number().default(0),
    creation_ttl: z.number().default(0),
    renewable: z.boolean().default(false),
    creation_time: z.number().default(0),
    explicit_max_ttl: z.number().default(0),
  }),
});

const renewalSchema = z.object({ auth: z.object({ lease_duration: z.number() }) });

/**
 * What the last renewal showed of a role's token, by its accessor. Vault's lookup has neither the
 * period nor the maximum of a role. `capped` is a periodic token that got less than its period.
 */
const roleTokens = new Map<string, 'periodic' | 'capped' | 'fixed'>();

/** When Vault stops renewing a role's token that has a period of its own; 0 if that is unknown. */
const lastMoments = new Map<string, number>();

/** In seconds. Vault answers with the most that it allows. */
const tenYears = 315_360_000;

/** The token files that this process keeps renewing, unless its last renewal has failed. */
const renewedFiles = new Set<string | undefined>();

/**
 * Looks up when the token expires, in milliseconds since 1970. Null if it does not expire, if this
 * process keeps it from expiring, or if the server has no ACLs.

 * @throws Error if the server does not tell
 */
export async function lookUpExpiryMs(access: ServerAccess): Promise<number | null> {
  if (access.tokenFile === undefined) return null;
  const atMs = await askExpiryMs(access).catch((error: unknown) => {
    if (hasNoAcls(access, error)) return 0;
    throw error;
  });
  return atMs > 0 ? atMs : null;
}

/**
 * Whether the error says that the server has no ACLs. Consul refuses a token with 403. Nomad's
 * status depends on its version.
 */
function hasNoAcls({ kind }: ServerAccess, error: unknown): boolean {
  if (!(error instanceof StatusError)) return false;
  return kind === 'consul' ? error.status === 401 : error.message.includes('ACL support disabled');
}

async function askExpiryMs(access: ServerAccess): Promise<number> {
  const api = new ServerApi(access);
  if (!hasVaultApi(access.kind))
    return Date.parse((await api.get('acl/token/self', aclSchema)).ExpirationTime ?? '');
  const { data } = await api.get('auth/token/lookup-self', vaultSchema);
  const isPeriodic =
    data.role === '' ? data.period > 0 : roleTokens.get(data.accessor) === 'periodic';
  if (!isPeriodic || !data.renewable || !renewedFiles.has(access.tokenFile))
    return Date.parse(data.expire_time ?? '');
  const lastMs = lastMoments.get(data.accessor) ?? 0;
  if (lastMs > Date.now()) return lastMs;
  return data.explicit_max_ttl === 0 ? 0 : (data.creation_time + data.explicit_max_ttl) * 1000;
}

/** Whether Vault revokes the token together with the one that created it. False if unknown. */
export async function hasParentToken(access: ServerAccess): Promise<boolean> {
  if (!hasVaultApi(access.kind) || access.tokenFile === undefined) return false;
  const asked = new ServerApi(access).get('auth/token/lookup-self', vaultSchema);
  return (await asked.catch(() => null))?.data.orphan === false;
}

/**
 * Renews a Vault token if it is periodic. The caller must keep calling it.
 * @returns how long the token then lasts, in milliseconds; null if it is not periodic
 */
export async function renewToken(access: ServerAccess): Promise<number | null> {
  const api = new ServerApi(access);
  renewedFiles.add(access.tokenFile);
  const { data } = await api.get('auth/token/lookup-self', vaultSchema);
  const mayBePeriodic = data.role !== '' && roleTokens.get(data.accessor) !== 'fixed';
  if (!data.renewable || (data.period === 0 && !mayBePeriodic)) return null;
  const renew = async (increment: number): Promise<number> =>
    (await api.get('auth/token/renew-self', renewalSchema, { increment })).auth.lease_duration;
  try {
    if (data.role === '') return (await renew(data.period)) * 1000;
    // Vault renews by the role's period and ignores the token's. If the role has none, the token
    // has a maximum, which only the answer to a long renewal shows. The next call shortens it.
    const most = data.period > 0 && !lastMoments.has(data.accessor) ? await renew(tenYears) : null;
    // A token without any period is not prolonged.
    const increment = data.period || Math.max(1, data.ttl - 1);
    const seconds = await renew(increment);
    if (most !== null)
      lastMoments.set(data.accessor, most > seconds ? Date.now() + most * 1000 : 0);
    const isFixed = data.period === 0 && seconds === increment;
    const kind = seconds < data.creation_ttl ? 'capped' : 'periodic';
    roleTokens.set(data.accessor, isFixed ? 'fixed' : kind);
    return isFixed ? null : seconds * 1000;
  } catch (error) {
    renewedFiles.delete(access.tokenFile);
    throw error;
  }
}
