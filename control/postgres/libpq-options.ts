/** Two options of libpq's URLs that `pg` would ignore or misread. */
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
