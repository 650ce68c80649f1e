/** Finds the adapters' tokens that will expire or are refused, before a scheduled run does. */
import { parseReplica } from '../../core/ids.ts';
import type { AgentConfig, ServerAccess } from '../../schemas/agent-config.ts';
import type { Finding } from '../contract.ts';
import { refusalOf } from '../members/adapters/http-call.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { tokenExpiryMs } from '../members/adapters/token-expiry.ts';

/** The agent has 5 s for its whole answer, also while a server hangs. */
const timeoutSeconds = 2;

/** Has no finding for a token that lasts, or whose server does not answer. */
export async function checkTokens(config: AgentConfig): Promise<Finding[]> {
  const replicas = [
    ...Object.keys(config.clusters).map((cluster) => ({ cluster, member: '' })),
    ...Object.keys(config.replicas).map((name) => parseReplica(name)),
  ];
  const accesses = new Map(replicas.map((one) => [serverAccessOf(config, one), one.cluster]));
  const findings = [...accesses].map(async ([access, cluster]) =>
    access?.tokenFile === undefined ? [] : checkToken({ ...access, timeoutSeconds }, cluster),
  );
  return (await Promise.all(findings)).flat();
}

async function checkToken(access: ServerAccess, cluster: string): Promise<Finding[]> {
  const [expiryMs, refusal] = await Promise.all([
    tokenExpiryMs(access),
    serverPrograms[access.kind].cluster(new ServerApi(access)).then(() => null, refusalOf),
  ]);
  const finding = {
    check: `${cluster} token`,
    limit: 'valid for every run',
    remedy: `Nothing renews it. Put a new token into ${access.tokenFile}, which "quorumshift enroll" with --token-file does on all servers.`,
  };
  if (refusal === 'token')
    return [{ ...finding, ok: false, measured: 'it has expired, or lacks a permission' }];
  if (expiryMs === null) return [];
  const at = new Date(expiryMs).toISOString().replace(/\.\d+/, '');
  return [{ ...finding, ok: true, measured: `it expires at ${at}` }];
}
