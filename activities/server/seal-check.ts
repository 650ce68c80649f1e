/**
 * Whether a Vault server that unseals itself could do so after a restart (SITE-10). The server's
 * own test of its seal may be ten minutes old, so the agent also connects to a transit seal. It
 * sends that seal no token and no certificate.
 */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import type { ServerAccess } from '../../schemas/agent-config.ts';
import { callMember, StatusError } from '../members/adapters/http-call.ts';
import { isSealHealthy, unsealKeys } from '../members/adapters/vault-seal.ts';
import { Obstacle, unchecked, type Warning } from '../preflight/findings.ts';
import { procText } from './processes.ts';
import type { ServerConfig } from './server-config.ts';
import { blocksOf } from './server-settings.ts';
import type { SiteCheck } from './site.ts';

interface SealedServer {
  readonly access: ServerAccess;
  readonly config: Pick<ServerConfig, 'files'> | null;
  readonly running: { readonly pid: number; readonly cwd: string } | null;
}

type Settings = ReadonlyMap<string, string>;

/** `reachable`: it accepts connections, but the agent cannot ask it more. */
interface TransitAnswer {
  readonly is: 'available' | 'reachable' | 'unavailable' | 'unknown';
  readonly text: string;
}

const claim = 'the server could unseal itself again';
const unreachableCodes = /^(ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|ENOTFOUND|EAI_AGAIN)$/;
const proxyVariables = /^(https?_proxy|(vault|bao)_(http_proxy|proxy_addr))$/i;

export function sealCheck(server: SealedServer): SiteCheck {
  const measure = (): Promise<string | Warning> => requireSeal(server);
  return { name: 'seal available', claim, override: 'unavailable-seal', measure };
}

async function requireSeal(server: SealedServer): Promise<string | Warning> {
  const { access, config } = server;
  if ((await unsealKeys(access)) !== null) return 'its key holders unseal it';
  const seals = sealsIn(config?.files ?? []);
  const [isHealthy, transits] = await Promise.all([
    isSealHealthy(access).catch(() => null),
    Promise.all(seals.flatMap((seal) => (seal.has('transit') ? askTransit(seal, server) : []))),
  ]);
  const lost = transits.filter(({ is }) => is === 'unavailable');
  const remedy = 'make the seal available first';
  if (lost.length > 0 && lost.length === seals.length)
    throw new Obstacle(`the server would not start again, because ${textOf(lost)}`, remedy);
  if (isHealthy === false)
    throw new Obstacle('the server reports that its seal has failed its last test', remedy);
  const doubts = transits.filter(({ is }) => is === 'unavailable' || is === 'unknown');
  if (doubts.length > 0 || (isHealthy === null && !transits.some(({ is }) => is === 'available'))) {
    const why = textOf(doubts) || 'it does not report the health of its seal';
    return unchecked(`whether ${claim}: ${why}`, 'make sure that its seal is available');
  }
  return textOf(transits) || 'the server reports that its seal has passed its last test';
}

function textOf(answers: readonly TransitAnswer[]): string {
  return answers.map(({ text }) => text).join(', and ');
}

/** The settings of each enabled seal. Its type is a setting without a value. */
function sealsIn(files: ServerConfig['files']): Settings[] {
  return files
    .flatMap(({ text }) => blocksOf(text ?? ''))
    .flatMap((block) => {
      const [stanza, type = ''] = block[0]?.[0].split('/') ?? [];
      const seal = new Map(block.map(([name, value]) => [name.split('/')[2] ?? '', value]));
      const isEnabled = stanza === 'seal' && !/^(1|t|true)$/i.test(seal.get('disabled') ?? '');
      return isEnabled ? [seal.set(type, '')] : [];
    });
}

async function askTransit(seal: Settings, server: SealedServer): Promise<TransitAnswer> {
  const { access, running } = server;
  const variables = await variablesOf(running);
  // Unlike the seal's other settings, its address in the file takes precedence.
  const address = seal.get('address') || variables.get('VAULT_ADDR') || '';
  if (!/^https?:\/\//.test(address) || !URL.canParse(address))
    return { is: 'unknown', text: 'the address of its transit seal is not known' };
  // The origin has no user name and no password.
  const { origin, pathname } = new URL(address);
  const answer = (is: TransitAnswer['is'], text: string): TransitAnswer => ({
    is,
    text: `its transit seal at ${origin} ${text}`,
  });
  if ([...variables].some(([name, value]) => proxyVariables.test(name) && value !== ''))
    return answer('unknown', 'may be behind a proxy');
  const caFile = seal.get('tls_ca_cert') || variables.get('VAULT_CACERT');
  const ca = caFile && (await readFile(resolve(running?.cwd ?? '/', caFile)).catch(() => null));
  const servername = seal.get('tls_server_name');
  const timeoutMs = Math.ceil(access.timeoutSeconds * 1000);
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const text = await callMember({
      method: 'GET',
      url: new URL(`${origin}${pathname.replace(/\/+$/, '')}/v1/sys/seal-status`),
      timeoutMs,
      signal,
      tls: { ...(ca && { ca, allowPartialTrustChain: true }), ...(servername && { servername }) },
    });
    const sealed = /"sealed":\s*(true|false)/.exec(text)?.[1];
    if (sealed === undefined) return answer('unknown', 'does not answer as Vault does');
    return sealed === 'true' ? answer('unavailable', 'is sealed') : answer('available', 'answers');
  } catch (error) {
    if (error instanceof StatusError)
      return answer('unknown', `responds with status ${error.status}`);
    const { code = '' } = error as NodeJS.ErrnoException;
    if (signal.aborted || unreachableCodes.test(code))
      return answer('unavailable', `is unreachable (${code || messageOf(error)})`);
    // It may require a client certificate, or have a CA that the agent may not read.
    return /CERT|SSL|TLS|UNABLE_TO|EPROTO/.test(code)
      ? answer('reachable', 'accepts connections')
      : answer('unknown', `has not answered (${code || messageOf(error)})`);
  }
}

/** Empty if the agent may not read them. */
async function variablesOf(running: SealedServer['running']): Promise<Settings> {
  const texts = running === null ? [] : (await procText(running.pid, 'environ')).split('\0');
  return new Map(texts.map((text) => text.split(/=(.*)/s, 2) as [string, string]));
}
