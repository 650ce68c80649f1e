/** The settings of the connection to Temporal, from its own variables and profiles. */
import { existsSync } from 'node:fs';

import { loadClientConnectConfig } from '@temporalio/envconfig';

import { fail, messageOf } from '../../core/errors.ts';
import { credentialIn, type CredentialKind } from '../../schemas/parsing/credential-text.ts';
import { sdkVariables } from './temporal-variables.ts';

type ConnectConfig = ReturnType<typeof loadClientConnectConfig>;

/**
 * Loads the connection's settings, and checks its certificates.
 * @throws `variable.invalid`; `file.unreadable` for a certificate or key that TLS could not use
 */
export function connectConfig(): ConnectConfig {
  const config = loaded();
  const { tls } = config.connectionOptions;
  if (typeof tls !== 'object' || tls === null) return config;
  const { serverRootCACertificate: ca, clientCertPair: pair } = tls;
  if (ca) tls.serverRootCACertificate = pem('caFile', 'SERVER_CA_CERT', ca);
  if (pair)
    tls.clientCertPair = {
      crt: pem('certFile', 'CLIENT_CERT', pair.crt),
      key: pem('keyFile', 'CLIENT_KEY', pair.key),
    };
  return config;
}

function pem(kind: CredentialKind, name: string, bytes: Uint8Array): Buffer {
  try {
    return Buffer.from(credentialIn(kind, Buffer.from(bytes)));
  } catch (cause) {
    const file = process.env[`TEMPORAL_TLS_${name}_PATH`] ?? `Temporal’s ${name.toLowerCase()}`;
    throw fail('file.unreadable', { file, reason: messageOf(cause) }, { cause });
  }
}

/**
 * Reads Temporal's variables and profile. A home directory that a sandbox hides has no profile,
 * unless one is asked for by name.
 */
function loaded(): ConnectConfig {
  const overrideEnvVars = sdkVariables();
  try {
    return loadClientConnectConfig({ overrideEnvVars });
  } catch (error) {
    const { code, path = '' } = error as NodeJS.ErrnoException;
    const isNamed = overrideEnvVars['TEMPORAL_CONFIG_FILE'] ?? overrideEnvVars['TEMPORAL_PROFILE'];
    const isHidden = (code === 'EACCES' || code === 'ENOTDIR') && !existsSync(path);
    if (!isHidden || isNamed !== undefined) throw error;
    return loadClientConnectConfig({ overrideEnvVars, disableFile: true });
  }
}
