/** One HTTP request to a member. A redirect is a failure, because another member would answer. */
import { request as requestHttp, type IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';

import { mostAnswerBytes } from './parse-view.ts';

/** How much of an error response is shown. */
const shownCharacters = 300;

interface Call {
  readonly method: 'GET' | 'POST';
  readonly url: URL;
  /** The request's body. */
  readonly json?: object;
  readonly timeoutMs: number;
}

/** @returns the body of a response with status 200 */
export async function callMember(call: Call): Promise<string> {
  const { timeoutMs } = call;
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const response = await answerOf(call, signal);
    const text = await textOf(response);
    const { statusCode } = response;
    if (statusCode === 200) return text;
    throw new Error(
      `it responded with status ${statusCode}: ${text.trim().slice(0, shownCharacters)}`,
    );
  } catch (cause) {
    if (!signal.aborted) throw cause;
    throw new Error(`it did not answer within ${timeoutMs / 1000} s`, { cause });
  }
}

/** Uses a new connection, because a kept one may belong to a process that has exited. */
function answerOf({ method, url, json }: Call, signal: AbortSignal): Promise<IncomingMessage> {
  const request = url.protocol === 'https:' ? requestHttps : requestHttp;
  return new Promise((resolve, reject) => {
    const headers = json && { 'content-type': 'application/json' };
    request(url, { method, headers, agent: false, signal }, resolve)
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
