/**
 * Posts a notification to a webhook. The signature is that of Standard Webhooks
 * (https://www.standardwebhooks.com), for which receivers have libraries. No error names the URL, a
 * header or the secret.
 */
import { createHmac } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { unescape } from 'node:querystring';

import { messageOf } from '../../core/errors.ts';
import type { NotifyConfig } from '../../schemas/control-config.ts';

type Webhook = Extract<NotifyConfig, { readonly webhook: string }>;

export async function postWebhook(
  webhook: Webhook,
  { id, body }: { readonly id: string; readonly body: string },
): Promise<void> {
  const url = new URL(webhook.webhook);
  const headers = new Headers({ 'content-type': 'application/json' });
  // fetch refuses a URL with credentials.
  if (url.username !== '' || url.password !== '') {
    const credentials = Buffer.from(unescape(`${url.username}:${url.password}`));
    headers.set('authorization', `Basic ${credentials.toString('base64')}`);
    url.username = url.password = '';
  }
  const signed = await signature(webhook.secretFile, { id: encodeURIComponent(id), body });
  for (const [name, value] of Object.entries({ ...webhook.headers, ...signed })) {
    headers.set(name, value);
  }
  const signal = AbortSignal.timeout(webhook.timeoutSeconds * 1000);
  const response = await fetch(url, {
    method: 'POST',
    headers,
    body,
    redirect: 'error',
    signal,
  }).catch((error: unknown) => {
    const reason = messageOf(error instanceof Error ? (error.cause ?? error) : error);
    throw new Error(`the webhook did not respond (${reason})`);
  });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`the webhook responded with status ${response.status}`);
}

/** The file is read each time, so that the secret can be replaced while the process runs. */
async function signature(
  secretFile: string | undefined,
  { id, body }: { readonly id: string; readonly body: string },
): Promise<Record<string, string>> {
  if (secretFile === undefined) return {};
  const secret = (await readFile(secretFile, 'utf8')).trim();
  if (secret === '') throw new Error(`the secret in ${secretFile} is empty`);
  const key = secret.startsWith('whsec_') ? Buffer.from(secret.slice(6), 'base64') : secret;
  const timestamp = String(Math.floor(Date.now() / 1000));
  const mac = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${mac}` };
}
