/** Asks a server when the adapter's token expires, and renews Vault's periodic tokens. */
import { z } from 'zod';

import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { StatusError } from './http-call.ts';
import { ServerApi } from './server-api.ts';

const aclSchema = z.object({ ExpirationTime: z.string().nullish() });

/** Times are in seconds. */
const vaultSchema = z.object({
  data: z.object({
    expire_time: z.string().nullish(),
    period: z.number().default(0),
    renewable: z.boolean().default(false),
    creation_time: z.number().default(0),
    explicit_max_ttl: z.number().default(0),
  }),
});

/** The token files that this process keeps renewing, unless its last renewal has failed. */
const renewedFiles = new Set<string | undefined>();

/**
 * In milliseconds since 1970. Null if it does not expire, if this process keeps it from expiring,
 * or if the server has no ACLs.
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

/** As in earlier releases, also null if the server does not tell. @public */
export function tokenExpiryMs(access: ServerAccess): Promise<number | null> {
  return lookUpExpiryMs(access).catch(() => null);
}

/** Consul refuses a token with 403. Nomad's status depends on its version. */
function hasNoAcls({ kind }: ServerAccess, error: unknown): boolean {
  if (!(error instanceof StatusError)) return false;
  return kind === 'consul' ? error.status === 401 : error.message.includes('ACL support disabled');
}

async function askExpiryMs(access: ServerAccess): Promise<number> {
  const api = new ServerApi(access);
  if (access.kind !== 'vault')
    return Date.parse((await api.get('acl/token/self', aclSchema)).ExpirationTime ?? '');
  const { data } = await api.get('auth/token/lookup-self', vaultSchema);
  if (data.period === 0 || !data.renewable || !renewedFiles.has(access.tokenFile))
    return Date.parse(data.expire_time ?? '');
  return data.explicit_max_ttl === 0 ? 0 : (data.creation_time + data.explicit_max_ttl) * 1000;
}

/**
 * Renews a Vault token if it is periodic. The caller must keep calling it.
 * @returns how long the token then lasts, in milliseconds; null if it is not periodic
 */
export async function renewToken(access: ServerAccess): Promise<number | null> {
  const api = new ServerApi(access);
  renewedFiles.add(access.tokenFile);
  const { data } = await api.get('auth/token/lookup-self', vaultSchema);
  if (data.period === 0 || !data.renewable) return null;
  try {
    const schema = z.object({ auth: z.object({ lease_duration: z.number() }) });
    return (await api.get('auth/token/renew-self', schema, {})).auth.lease_duration * 1000;
  } catch (error) {
    renewedFiles.delete(access.tokenFile);
    throw error;
  }
}
