/**
 * Downloads over HTTP, through the proxy that the usual variables name. `fetch` ignores them.
 *
 * `undici` stays below version 8, which needs Node 22.
 */
import type { Dispatcher } from 'undici';

import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';

/** A source that has sent nothing for this long is given up. */
export const silenceMs = 15_000;

/** Time between two lines of progress. */
const progressMs = 5_000;

/** OpenSSL's codes for a certificate from an unknown authority. */
const untrusted = /SELF_SIGNED_CERT|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/;

export interface DownloadOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly log: Log;
  /** The body is held in memory. */
  readonly maxBytes: number;
}

/** The URL without a user and a password, for messages. */
export function shownUrl(url: string): string {
  return url.replace(/(?<=\/\/)[^/]*@/, '');
}

/** Returns the body. @throws Error that names the URL, and the proxy's variable if one is set */
export async function download(url: string, options: DownloadOptions): Promise<Buffer> {
  const { env, log, maxBytes } = options;
  const variable = [url.startsWith('https:') ? 'https_proxy' : 'http_proxy', 'all_proxy']
    .flatMap((name) => [name, name.toUpperCase()])
    .find((name) => env[name]);
  const pieces: Buffer[] = [];
  let bytes = 0;
  const progress = setInterval(() => {
    log(`downloading … ${(bytes / 2 ** 20).toFixed(0)} MiB`);
  }, progressMs);
  let agent: Dispatcher | undefined;
  try {
    agent = await agentFor(env[variable ?? ''] ?? '', env);
    for await (const piece of await bodyAt(new URL(url), agent)) {
      bytes += piece.length;
      if (bytes > maxBytes) throw new Error('returned more data than expected');
      pieces.push(piece);
    }
    return Buffer.concat(pieces);
  } catch (error) {
    const proxy = variable === undefined ? '' : ` (with ${variable} set)`;
    // oxlint-disable-next-line preserve-caught-error -- its details may have a password
    throw new Error(`${shownUrl(url)}${proxy} ${failureText(error)}`);
  } finally {
    clearInterval(progress);
    await agent?.destroy();
  }
}

async function agentFor(given: string, env: NodeJS.ProcessEnv): Promise<Dispatcher> {
  // `undici` is loaded late, because few commands download, and loading it replaces the dispatcher
  // of Node's own `fetch`.
  const { EnvHttpProxyAgent, interceptors, Pool } = await import('undici');
  const proxy = given === '' || given.includes('://') ? given : `http://${given}`;
  return new EnvHttpProxyAgent({
    httpProxy: proxy,
    httpsProxy: proxy,
    noProxy: env['no_proxy'] || env['NO_PROXY'] || '',
    // Many proxies allow a tunnel only to port 443.
    proxyTunnel: false,
    // The request's limits do not apply to the opening of a tunnel.
    clientFactory: (origin, options) => new Pool(origin, { ...options, headersTimeout: silenceMs }),
  }).compose(interceptors.redirect({ maxRedirections: 10 }));
}

async function bodyAt(url: URL, agent: Dispatcher): Promise<AsyncIterable<Buffer>> {
  const login = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`));
  const { statusCode, body, context } = await agent.request({
    method: 'GET',
    headersTimeout: silenceMs,
    bodyTimeout: silenceMs,
    origin: url.origin,
    path: url.pathname + url.search,
    headers: url.username === '' ? {} : { authorization: `Basic ${login.toString('base64')}` },
  });
  // Nobody reads a refused body, which ends with the agent.
  body.on('error', () => {});
  const { history } = context as { history: readonly URL[] };
  if (url.protocol === 'https:' && history.some(({ protocol }) => protocol !== 'https:'))
    throw new Error('redirected to an address without TLS');
  if (statusCode !== 200) throw new Error(`responded with status ${statusCode}`);
  return body;
}

function failureText(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === undefined) return messageOf(error);
  const failed = `failed: ${messageOf(error) || code}`;
  return untrusted.test(code)
    ? `${failed}; if a proxy or mirror has its own certificate authority, name that PEM file in NODE_EXTRA_CA_CERTS`
    : failed;
}
