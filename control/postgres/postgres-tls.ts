/**
 * Turns libpq's options into those of a TLS connection, by the rules of `initialize_SSL` in its
 * fe-secure-openssl.c. Beyond loopback, the default is `verify-full`, and nothing falls back to
 * plain text.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ConnectionOptions, SecureVersion } from 'node:tls';

import { isLoopback } from '../../core/loopback.ts';
import type { LibpqOptions } from './libpq-options.ts';

/** The system's CA bundles on Debian and Alpine, Red Hat, and SUSE. */
const bundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

export interface PostgresTls {
  readonly ssl: ConnectionOptions;
  /** Whether a server that refuses TLS gets plain text. */
  readonly isOptional: boolean;
}

/** Reads the certificates. Null for plain text, which libpq uses on every Unix socket. */
export function postgresTls(
  options: LibpqOptions & { readonly host: string },
  env: NodeJS.ProcessEnv,
): PostgresTls | null {
  const { host, sslrootcert } = options;
  const isLocal = isLoopback(host);
  const { sslmode = isLocal && sslrootcert === undefined ? 'prefer' : 'verify-full' } = options;
  const isWeak = ['disable', 'allow', 'prefer'].includes(sslmode);
  if (sslrootcert === 'system' && sslmode !== 'verify-full')
    throw new Error('sslrootcert=system needs sslmode=verify-full');
  if (options.sslnegotiation === 'direct' && isWeak)
    throw new Error('sslnegotiation=direct needs sslmode=require or a stricter one');
  if (sslmode === 'disable' || host.startsWith('/')) return null;

  /** A file that is named must exist, although libpq would continue without it. */
  const read = (named: string | undefined, usual: string): Buffer | undefined => {
    const inHome = env['HOME'] ? join(env['HOME'], '.postgresql', usual) : '';
    const file = named ?? (existsSync(inHome) ? inHome : undefined);
    return file === undefined ? undefined : readFileSync(file);
  };
  const ca = read(sslrootcert === 'system' ? systemRoots(env) : sslrootcert, 'root.crt');
  if (sslmode === 'verify-ca' && ca === undefined)
    throw new Error('sslmode=verify-ca needs sslrootcert');
  const cert =
    options.sslcertmode === 'disable' ? undefined : read(options.sslcert, 'postgresql.crt');
  const key = cert && read(options.sslkey, 'postgresql.key');
  if (cert !== undefined && key === undefined) throw new Error('sslcert needs sslkey');
  const ssl: ConnectionOptions = {
    ca,
    cert,
    key,
    crl: read(options.sslcrl, 'root.crl')
      ?.toString()
      .split(/(?=-----BEGIN X509 CRL)/),
    minVersion: options.ssl_min_protocol_version as SecureVersion | undefined,
    maxVersion: options.ssl_max_protocol_version as SecureVersion | undefined,
    // With an authority, every mode verifies the chain.
    rejectUnauthorized: ca !== undefined || sslmode === 'verify-full',
    ...(sslmode !== 'verify-full' && { checkServerIdentity: () => undefined }),
  };
  return { ssl, isOptional: isWeak && isLocal };
}

function systemRoots(env: NodeJS.ProcessEnv): string {
  const bundle = env['SSL_CERT_FILE'] ?? bundles.find((file) => existsSync(file));
  if (bundle === undefined) throw new Error('sslrootcert=system needs the package ca-certificates');
  return bundle;
}
