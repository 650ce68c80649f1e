/** Asks one server of Consul, Nomad or Vault for its cluster, with the adapters' own requests. */
import { serverPrograms } from '../activities/members/adapters/registry.ts';
import { ServerApi } from '../activities/members/adapters/server-api.ts';
import type { FoundCluster, FoundServer } from '../activities/members/adapters/server-program.ts';
import { Obstacle } from '../activities/preflight/findings.ts';
import { fail, messageOf } from '../core/errors.ts';
import { oneLine } from '../core/text/one-line.ts';
import type { ServerAccess } from '../schemas/agent-config.ts';

export type { FoundCluster, FoundServer };

/** @throws `init.no-answer`, `usage.invalid` */
export async function askCluster(access: ServerAccess, isEnrolling = false): Promise<FoundCluster> {
  const { kind, url } = access;
  const api = new ServerApi(access);
  try {
    return await serverPrograms[kind].cluster(api, isEnrolling);
  } catch (cause) {
    if (cause instanceof Obstacle) {
      throw fail('usage.invalid', { reason: `${cause.message}; ${cause.remedy}` }, { cause });
    }
    throw fail('init.no-answer', { url, reason: oneLine(messageOf(cause)) }, { cause });
  }
}
