/**
 * Posts a notification or a gate's question. The signature is that of Standard Webhooks
 * (https://www.standardwebhooks.com), for which receivers have libraries. No error names the URL, a
 * header or the secret.
 */
import { createHmac } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { unescape } from 'node:querystring';

import { messageOf } from '../../core/errors.ts';
import type { NotifyConfig } from '../../schemas/receivers.ts';

type Webhook = Extract<NotifyConfig, { readonly webhook: string }>;

interface Message {
  readonly id: string;
  readonly body: string;
}

export async function postWebhook(webhook: Webhook, message: Message): Promise<void> {
  const status = await postSigned(webhook, message);
  if (status < 200 || status >= 300) throw new Error(`the webhook responded with status ${status}`);
}

/** @returns the status of the response */
export async function postSigned(webhook: Webhook, { id, body }: Message): Promise<number> {
  const signed = await signature(webhook.secretFile, { id: encodeURIComponent(id), body });
  const headers = { 'content-type': 'application/json', ...webhook.headers, ...signed };
  const response = await post(new URL(webhook.webhook), { ...webhook, headers, body }).catch(
    (cause: unknown) => {
      const reason = messageOf(cause instanceof Error ? (cause.cause ?? cause) : cause);
      throw new Error(`the webhook did not respond (${reason})`, { cause });
    },
  );
  await response.body?.cancel();
  return response.status;
}

/**
 * Sends a POST request, and follows no redirect. The time limit also covers the response's body.
 */
export function post(
  url: URL,
  request: Pick<Webhook, 'headers' | 'timeoutSeconds'> & {
    readonly body: string | URLSearchParams;
  },
): Promise<Response> {
  const headers = new Headers(request.headers);
  // fetch refuses a URL with credentials.
  if ((url.username !== '' || url.password !== '') && !headers.has('authorization')) {
    const credentials = Buffer.from(unescape(`${url.username}:${url.password}`));
    headers.set('authorization', `Basic ${credentials.toString('base64')}`);
  }
  url.username = url.password = '';
  const signal = AbortSignal.timeout(request.timeoutSeconds * 1000);
  return fetch(url, { method: 'POST', headers, body: request.body, redirect: 'error', signal });
}

/**
 * Signs a message. The secret's file is read each time, so that the secret can be replaced while
 * the process runs.
 */
async function signature(
  secretFile: string | undefined,
  { id, body }: Message,
): Promise<Record<string, string>> {
  if (secretFile === undefined) return {};
  const secret = (await readFile(secretFile, 'utf8')).trim();
  if (secret === '') throw new Error(`the secret in ${secretFile} is empty`);
  const key = secret.startsWith('whsec_') ? Buffer.from(secret.slice(6), 'base64') : secret;
  const timestamp = String(Math.floor(Date.now() / 1000));
  const mac = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${mac}` };
}
