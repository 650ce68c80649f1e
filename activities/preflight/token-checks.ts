/** Finds the adapters' credentials that will expire or are refused, before a scheduled run does. */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';

import { messageOf } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import { uncheckedPrefix } from '../../core/migration/warnings.ts';
import { hasVaultApi } from '../../core/raft/programs.ts';
import type { AgentConfig, ServerAccess } from '../../schemas/agent-config.ts';
import type { Finding } from '../contract.ts';
import { refusalOf } from '../members/adapters/http-call.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { hasParentToken, lookUpExpiryMs } from '../members/adapters/token-expiry.ts';
import { unchecked, type Warning } from './findings.ts';

/** The agent has 5 s for its whole answer, also while a server hangs. */
const timeoutSeconds = 2;

/** A later expiry is only stated. The check of a schedule compares it with the next run. */
const warnsMs = 14 * 86_400_000;

const limit = 'valid for every run';

type CheckName = Pick<Finding, 'id' | 'check'>;

/** Has no finding for a token that lasts. */
export async function checkTokens(config: AgentConfig): Promise<Finding[]> {
  const replicas = [
    ...Object.keys(config.clusters).map((cluster) => ({ cluster, member: '' })),
    ...Object.keys(config.replicas).map((name) => parseReplica(name)),
  ];
  const accesses = new Map(replicas.map((one) => [serverAccessOf(config, one), one.cluster]));
  const findings = [...accesses].map(async ([access, cluster]) =>
    access === null ? [] : checkCredentials({ ...access, timeoutSeconds }, cluster),
  );
  return (await Promise.all(findings)).flat();
}

export async function checkCredentials(access: ServerAccess, cluster: string): Promise<Finding[]> {
  const found = await Promise.all([
    checkCertificate(
      { id: 'client-certificate', check: `${cluster} client certificate` },
      access.certFile,
      (all) => all[0] ?? 0,
    ),
    // A bundle may still hold the authority that was rotated out.
    checkCertificate(
      { id: 'ca-certificate', check: `${cluster} CA certificate` },
      access.caFile,
      (all) => Math.max(...all),
    ),
    checkAccess(access, cluster),
    checkParent(access, cluster),
  ]);
  return found.flat();
}

async function checkAccess(access: ServerAccess, cluster: string): Promise<Finding[]> {
  const { tokenFile, kind } = access;
  const check = { id: 'token', check: `${cluster} token` };
  try {
    if (tokenFile !== undefined) await readFile(tokenFile);
  } catch (error) {
    return [unreadable(check, error)];
  }
  const lasting = hasVaultApi(kind)
    ? 'a token that has a -period (or a token_period in its role, if it has a role)'
    : 'a token that does not expire';
  const remedy = `Put ${lasting} into ${tokenFile ?? 'the adapter’s "tokenFile"'}, which "quorumshift enroll" with --token-file does on all servers.`;
  try {
    const [expiry] = await Promise.all([
      tokenExpiry(access),
      serverPrograms[kind].cluster(new ServerApi(access)),
    ]);
    if (expiry === null) return [];
    if (typeof expiry === 'number') return [expiring(check, expiry, remedy)];
    return [
      {
        ...check,
        ok: true,
        status: 'unchecked',
        measured: expiry.warning,
        limit,
        remedy: expiry.remedy,
      },
    ];
  } catch (error) {
    if (refusalOf(error) !== 'token') return [unanswered(cluster, error)];
    const measured = tokenFile ? 'it has expired, or lacks a permission' : 'the server needs one';
    return [{ ...check, ok: false, status: 'failed', measured, limit, remedy }];
  }
}

async function checkParent(access: ServerAccess, cluster: string): Promise<Finding[]> {
  if (!(await hasParentToken(access))) return [];
  const measured = 'it is not an orphan, so it ends when the token that created it ends';
  const remedy = `Create a token with -orphan, or from a role with orphan=true, and put it into ${access.tokenFile ?? ''}. The --token-file of enroll does that on all servers.`;
  return [
    {
      id: 'token-parent',
      check: `${cluster} token parent`,
      ok: true,
      status: 'warning',
      measured,
      limit,
      remedy,
    },
  ];
}

/**
 * Returns when the token expires, in milliseconds since 1970; null if the token lasts, and a
 * warning if the lookup fails.
 */
export function tokenExpiry(access: ServerAccess): Promise<number | null | Warning> {
  return lookUpExpiryMs(access).catch((error: unknown) => {
    const ifRefused = hasVaultApi(access.kind)
      ? 'use a valid token that has the policy "default", which lets it look itself up'
      : 'use a valid token';
    return unchecked(
      `when the token expires: ${messageOf(error)}`,
      refusalOf(error) === 'token' ? ifRefused : 'check again while the server responds',
    );
  });
}

function unanswered(cluster: string, error: unknown): Finding {
  const finding = { id: 'server', check: `${cluster} server`, limit: 'it accepts the agent' };
  const reason = messageOf(error).slice(0, 300);
  if (refusalOf(error) !== null) {
    const remedy = 'Renew or correct the certificates of the server and of its adapter.';
    return { ...finding, ok: false, status: 'failed', measured: reason, remedy };
  }
  const measured = `${uncheckedPrefix}whether it accepts the agent: ${reason}`;
  return {
    ...finding,
    ok: true,
    status: 'unchecked',
    measured,
    remedy: 'Start or unseal it, and check again.',
  };
}

async function checkCertificate(
  check: CheckName,
  file: string | undefined,
  choose: (expiriesMs: readonly number[]) => number,
): Promise<Finding[]> {
  if (file === undefined) return [];
  try {
    const bytes = await readFile(file);
    const blocks = bytes.toString().match(/-+BEGIN CERTIFICATE-+[^-]+-+END CERTIFICATE-+/g);
    const all = (blocks ?? [bytes]).map((one) => Date.parse(new X509Certificate(one).validTo));
    return [expiring(check, choose(all), `Put a renewed certificate into ${file}.`)];
  } catch (error) {
    return [unreadable(check, error)];
  }
}

function unreadable(check: CheckName, error: unknown): Finding {
  const measured = `the agent cannot read it: ${messageOf(error)}`;
  const remedy = 'Restore the file, and let the agent’s user read it.';
  return { ...check, ok: false, status: 'failed', measured, limit, remedy };
}

function expiring(check: CheckName, expiresMs: number, remedy: string): Finding {
  const leftMs = expiresMs - Date.now();
  const at = new Date(expiresMs).toISOString().replace(/\.\d+/, '');
  const ok = leftMs > 0;
  const measured = ok
    ? `it ${check.id === 'token' ? 'expires at' : 'is valid until'} ${at}`
    : `it expired at ${at}`;
  const status = ok ? (leftMs < warnsMs ? 'warning' : 'passed') : 'failed';
  return {
    ...check,
    ok,
    status,
    measured,
    limit,
    remedy: status === 'passed' ? '' : remedy,
    expiresMs,
  };
}
