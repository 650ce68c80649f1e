/**
 * The TLS certificates of the connection to Temporal, which may be rotated while a process runs.
 * The SDK reads them once. Clients therefore get credentials that read them for each handshake, and
 * workers get a new connection (worker-connection.ts).
 */
import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';

import { credentials } from '@grpc/grpc-js';
import type { ConnectionOptions, TLSConfig } from '@temporalio/client';
import { connectConfig } from './connect-config.ts';

/** The TLS settings as their files are now; null if they name no certificate. */
export function presentCertificates(): TLSConfig | null {
  const { tls } = connectConfig().connectionOptions;
  if (typeof tls !== 'object' || tls === null) return null;
  return (tls.clientCertPair ?? tls.serverRootCACertificate) === undefined ? null : tls;
}

/** The configured options of a client's connection. */
export function clientConnectionOptions(): ConnectionOptions {
  const { connectionOptions } = connectConfig();
  const certificates = presentCertificates();
  if (certificates === null) return connectionOptions;
  const { serverNameOverride: name } = certificates;
  // The SDK accepts neither of the first two beside credentials.
  const { tls: _tls, apiKey, metadata, ...rest } = connectionOptions;
  const authorization = typeof apiKey === 'string' && { Authorization: `Bearer ${apiKey}` };
  return {
    ...rest,
    credentials: credentials.createFromSecureContext(followingContext(certificates)),
    metadata: { ...metadata, ...authorization },
    channelArgs: name
      ? { 'grpc.ssl_target_name_override': name, 'grpc.default_authority': name }
      : {},
  };
}

/** Node reads `context` when it begins a handshake. */
function followingContext(first: TLSConfig): SecureContext {
  let last = secureContextOf(first);
  return {
    get context(): unknown {
      try {
        last = secureContextOf(presentCertificates() ?? first);
      } catch {
        // The files are being replaced, and may not match. The previous ones may still be valid.
      }
      return last.context as unknown;
    },
  };
}

function secureContextOf({ serverRootCACertificate, clientCertPair }: TLSConfig): SecureContext {
  const roots = process.env['GRPC_DEFAULT_SSL_ROOTS_FILE_PATH'];
  const ca = serverRootCACertificate ?? (roots ? readFileSync(roots) : undefined);
  return createSecureContext({
    ca: ca && Buffer.from(ca),
    cert: clientCertPair && Buffer.from(clientCertPair.crt),
    key: clientCertPair && Buffer.from(clientCertPair.key),
    ciphers: process.env['GRPC_SSL_CIPHER_SUITES'],
  });
}
