/** One HTTP request to a member. A redirect is a failure, because another member would answer. */
import { request as requestHttp, type IncomingMessage } from 'node:http';
import { request as requestHttps, type RequestOptions } from 'node:https';

import { mostAnswerBytes } from './parse-view.ts';

/** How much of an error response is shown. */
const shownCharacters = 300;

export interface Call {
  readonly method: 'GET' | 'POST' | 'PUT';
  readonly url: URL;
  /** A Unix socket to connect to, instead of the URL's host. */
  readonly socketPath?: string | undefined;
  /** The request's body. */
  readonly json?: object;
  /** Another status whose body is returned. */
  readonly alsoAccepts?: number;
  readonly timeoutMs: number;
  /** For a time limit that began before this request. */
  readonly signal?: AbortSignal;
  readonly tls?: Pick<
    RequestOptions,
    'ca' | 'cert' | 'key' | 'servername' | 'allowPartialTrustChain'
  >;
  /** Sent in this header, and removed from an error response that repeats it. */
  readonly secret?: { readonly header: string; readonly value: string };
}

/** The member has responded, but not with success. */
export class StatusError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Which credential was refused, in this error or in one of its causes; null if none was. */
export function refusalOf(
  error: unknown,
): 'token' | 'client-certificate' | 'server-certificate' | null {
  if (!(error instanceof Error)) return null;
  if (error instanceof StatusError) return [401, 403].includes(error.status) ? 'token' : null;
  const { code = '', message } = error as NodeJS.ErrnoException;
  // With TLS 1.2 the code is only EPROTO, and OpenSSL's text names the alert.
  if (/alert (certificate|bad certificate|unknown ca|handshake failure)/.test(message))
    return 'client-certificate';
  return /CERT|UNABLE_TO_VERIFY/.test(code) ? 'server-certificate' : refusalOf(error.cause);
}

/** Whether this error, or one of its causes, is how a server answers while it has no leader. */
export function lacksLeader(error: unknown): boolean {
  if (!(error instanceof StatusError)) return error instanceof Error && lacksLeader(error.cause);
  return error.status === 500 || /no (cluster )?leader|not active/i.test(error.message);
}

/** @returns the body of a response with status 200, or 204 to a PUT */
export async function callMember(call: Call): Promise<string> {
  const { method, timeoutMs, secret, signal = AbortSignal.timeout(timeoutMs) } = call;
  try {
    const response = await answerOf(call, signal);
    const text = await textOf(response);
    const { statusCode: status = 0 } = response;
    if (status === 200 || status === call.alsoAccepts || (status === 204 && method === 'PUT'))
      return text;
    const safe = secret === undefined ? text : text.replaceAll(secret.value, '<token>');
    const shown = safe.trim().slice(0, shownCharacters);
    throw new StatusError(status, `it responded with status ${status}: ${shown}`);
  } catch (cause) {
    if (!signal.aborted) throw cause;
    throw new Error(`it did not answer within ${timeoutMs / 1000} s`, { cause });
  }
}

/**
 * Sends the request, and returns the response. It uses a new connection, because a kept one may
 * belong to a process that has exited.
 */
function answerOf(call: Call, signal: AbortSignal): Promise<IncomingMessage> {
  const { method, url, json, tls, secret, socketPath } = call;
  const request = url.protocol === 'https:' ? requestHttps : requestHttp;
  return new Promise((resolve, reject) => {
    const headers = {
      ...(json && { 'content-type': 'application/json' }),
      ...(secret && { [secret.header]: secret.value }),
    };
    request(url, { ...tls, socketPath, method, headers, agent: false, signal }, resolve)
      .on('error', reject)
      .end(json && JSON.stringify(json));
  });
}

async function textOf(response: IncomingMessage): Promise<string> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > mostAnswerBytes)
      throw new Error(`its response is larger than ${mostAnswerBytes} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString('utf8');
}
