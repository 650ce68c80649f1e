/** The options of libpq's URLs that `pg` would ignore or misread. */
import { existsSync } from 'node:fs';

import type { Client } from 'pg';

/** Of Debian and Alpine, Red Hat, and SUSE. */
const bundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

/** Replaces `sslrootcert=system` by the system's file. As in libpq, it implies `verify-full`. */
export function resolveSystemRoots({ searchParams: options }: URL): void {
  if (options.get('sslrootcert') !== 'system') return;
  if ((options.get('sslmode') ?? 'verify-full') !== 'verify-full') {
    throw new Error('sslrootcert=system needs sslmode=verify-full');
  }
  const bundle = process.env['SSL_CERT_FILE'] ?? bundles.find((file) => existsSync(file));
  if (bundle === undefined) throw new Error('sslrootcert=system needs the package ca-certificates');
  options.set('sslrootcert', bundle);
  options.set('sslmode', 'verify-full');
}

const sslModes = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'];

/** An option of the URL, or else its variable. Null if both are absent or empty. */
function choiceOf(url: URL, option: string, values: readonly string[]): string | null {
  const variable = `PG${option.replace('_', '').toUpperCase()}`;
  if (url.searchParams.get(option) === '') url.searchParams.delete(option);
  const value = url.searchParams.get(option) ?? (process.env[variable] || null);
  if (value === null || values.includes(value)) return value;
  const name = url.searchParams.has(option) ? option : variable;
  throw new Error(`${name} must be one of ${values.join(', ')}`);
}

export function channelBindingOf(url: URL): string | null {
  return choiceOf(url, 'channel_binding', ['disable', 'prefer', 'require']);
}

/**
 * Makes `prefer` the default, as in libpq, because `pg` would not request TLS. A URL that names a
 * certificate or has `ssl=true` needs no default, because `pg` then verifies the server.
 * @returns whether TLS is only preferred
 */
export function requestTls(url: URL): boolean {
  const options = url.searchParams;
  const mode = choiceOf(url, 'sslmode', sslModes);
  const isVerified =
    ['sslrootcert', 'sslcert', 'sslkey', 'sslnegotiation'].some((name) => options.get(name)) ||
    /^(true|1)$/.test(options.get('ssl') ?? '');
  if (isVerified || ![null, 'allow', 'prefer'].includes(mode)) return false;
  options.set('sslmode', 'prefer');
  return true;
}

/** `pg` only prefers channel binding, so other requests are cut off before it sends a password. */
export async function connectWithChannelBinding(client: Client): Promise<void> {
  const { connection } = client;
  const unbound = new Error('channel_binding=require needs TLS and SCRAM authentication');
  const refuse = () => connection.stream.destroy(unbound);
  let isBound = false;
  connection.on('authenticationCleartextPassword', refuse).on('authenticationMD5Password', refuse);
  connection.on('authenticationSASL', ({ mechanisms }: { mechanisms: readonly string[] }) => {
    if (!mechanisms.includes('SCRAM-SHA-256-PLUS')) refuse();
  });
  // `pg` fails unless this message proves that the server knows the password.
  connection.on('authenticationSASLFinal', () => (isBound = true));
  await client.connect();
  if (!isBound) throw unbound;
}
