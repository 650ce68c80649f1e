/** Asks a server when the adapter's token expires. Quorumshift never renews a token. */
import { z } from 'zod';

import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { ServerApi } from './server-api.ts';

const ofAcl = {
  path: 'acl/token/self',
  schema: z.object({ ExpirationTime: z.string().nullish() }).transform((it) => it.ExpirationTime),
};

const ofVault = {
  path: 'auth/token/lookup-self',
  schema: z
    .object({ data: z.object({ expire_time: z.string().nullish() }) })
    .transform(({ data }) => data.expire_time),
};

/** In milliseconds since 1970; null if it does not expire, or if the server does not tell. */
export async function tokenExpiryMs(access: ServerAccess): Promise<number | null> {
  if (access.tokenFile === undefined) return null;
  const { path, schema } = access.kind === 'vault' ? ofVault : ofAcl;
  const time = await new ServerApi(access)
    .get<string | null | undefined>(path, schema)
    .catch(() => null);
  const atMs = Date.parse(time ?? '');
  return atMs > 0 ? atMs : null;
}
