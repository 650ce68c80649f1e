/** Downloads over HTTP, through the proxy that the usual variables name. `fetch` ignores them. */
import { once } from 'node:events';
import { get as getPlain, type Agent, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';

import { HttpProxyAgent } from 'http-proxy-agent';
import { HttpsProxyAgent } from 'https-proxy-agent';

import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { bypassesProxy } from '../temporal/grpc-proxy.ts';

/** A source that has sent nothing for this long is given up. */
export const silenceMs = 15_000;

/** Time between two lines of progress. */
const progressMs = 5_000;

const mostRedirects = 10;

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

/** Returns the body. @throws Error that names the URL, and the proxy's variable if one applies */
export async function download(url: string, options: DownloadOptions): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  const silence = new AbortController();
  const timer = setTimeout(() => silence.abort(), silenceMs);
  const progress = setInterval(() => {
    options.log(`downloading … ${(bytes / 2 ** 20).toFixed(0)} MiB`);
  }, progressMs);
  try {
    for await (const piece of await respond(new URL(url), options.env, silence.signal)) {
      timer.refresh();
      bytes += (piece as Buffer).length;
      if (bytes > options.maxBytes) throw new Error('returned more data than expected');
      pieces.push(piece as Buffer);
    }
    return Buffer.concat(pieces);
  } catch (error) {
    const variable = URL.canParse(url) ? proxyVariable(new URL(url), options.env) : undefined;
    const through = variable === undefined ? '' : ` (through the proxy of ${variable})`;
    const { code } = error as NodeJS.ErrnoException;
    const said = code === undefined ? messageOf(error) : `failed: ${messageOf(error) || code}`;
    const what = silence.signal.aborted ? `sent nothing for ${silenceMs / 1000} s` : said;
    // oxlint-disable-next-line preserve-caught-error -- its details may have a password
    throw new Error(`${shownUrl(url)}${through} ${what}`);
  } finally {
    clearTimeout(timer);
    clearInterval(progress);
  }
}

async function respond(
  first: URL,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  for (let [url, redirects] = [first, 0]; ; redirects += 1) {
    const get = url.protocol === 'https:' ? getSecure : getPlain;
    const request = get(url, { agent: agentFor(url, env, signal), signal });
    // A later error also ends the response.
    request.on('error', () => {});
    const [response] = (await once(request, 'response', { signal })) as [IncomingMessage];
    const { statusCode = 0, headers } = response;
    if (statusCode === 200) return response;
    response.destroy();
    const isMoved = Math.floor(statusCode / 100) === 3 && redirects < mostRedirects;
    if (!isMoved || headers.location === undefined)
      throw new Error(`responded with status ${statusCode}`);
    const next = new URL(headers.location, url);
    if (url.protocol === 'https:' && next.protocol !== 'https:')
      throw new Error('redirected to an address without TLS');
    url = next;
  }
}

function proxyVariable(url: URL, env: NodeJS.ProcessEnv): string | undefined {
  const [scheme, port] = url.protocol === 'https:' ? ['https', '443'] : ['http', '80'];
  if (bypassesProxy(`${url.hostname}:${url.port || port}`, env)) return undefined;
  return [`${scheme}_proxy`, 'all_proxy']
    .flatMap((name) => [name, name.toUpperCase()])
    .find((name) => env[name]);
}

function agentFor(url: URL, env: NodeJS.ProcessEnv, signal: AbortSignal): Agent | false {
  const given = env[proxyVariable(url, env) ?? ''];
  if (given === undefined) return false;
  const proxy = given.includes('://') ? given : `http://${given}`;
  if (!/^https?:/.test(proxy)) throw new Error('needs a proxy with http: or https:');
  return new (url.protocol === 'https:' ? HttpsProxyAgent : HttpProxyAgent)(proxy, { signal });
}
