/** The part of a program's description (programs.ts) that tells how its clients authenticate. */
import type { ProgramName } from './programs.ts';

/**
 * Environment variables, in their order of precedence. One that ends in `_TOKEN` or `_BYTES` holds
 * the secret, one in `CAPATH` names a directory, and any other a file. `~/` begins a fixed file.
 */
interface ClientSettings {
  readonly tokenFile: readonly string[];
  readonly caFile: readonly string[];
  readonly certFile: readonly string[];
  readonly keyFile: readonly string[];
  readonly serverName: string;
  /** The least that a token needs, in the program's own syntax. */
  readonly policy: string;
  /** The same for an installed agent, if it differs. */
  readonly lastingPolicy?: string;
}

function tlsOf(prefix: string): Omit<ClientSettings, 'tokenFile' | 'policy'> {
  return {
    caFile: [`${prefix}_CACERT`, `${prefix}_CAPATH`],
    certFile: [`${prefix}_CLIENT_CERT`],
    keyFile: [`${prefix}_CLIENT_KEY`],
    serverName: `${prefix}_TLS_SERVER_NAME`,
  };
}

const vaultPolicy = `path "sys/ha-status" { capabilities = ["read"] }
path "sys/storage/raft/configuration" { capabilities = ["read"] }
path "sys/storage/raft/autopilot/*" { capabilities = ["read"] }
path "sys/step-down" { capabilities = ["update", "sudo"] }`;

export const clientSettings: Readonly<Record<ProgramName, ClientSettings>> = {
  consul: {
    ...tlsOf('CONSUL'),
    tokenFile: ['CONSUL_HTTP_TOKEN_FILE', 'CONSUL_HTTP_TOKEN'],
    policy: 'agent_prefix "" { policy = "read" }\noperator = "write"',
  },
  nomad: {
    ...tlsOf('NOMAD'),
    tokenFile: ['NOMAD_TOKEN'],
    policy: '# No policy suffices. Use "nomad acl token create -type=management -ttl=24h".',
    lastingPolicy:
      '# No policy suffices. Use "nomad acl token create -type=management -name=quorumshift".',
  },
  vault: {
    ...tlsOf('VAULT'),
    caFile: ['VAULT_CACERT', 'VAULT_CACERT_BYTES', 'VAULT_CAPATH'],
    tokenFile: ['VAULT_TOKEN', '~/.vault-token'],
    policy: vaultPolicy,
  },
  openbao: {
    tokenFile: ['BAO_TOKEN', 'BAO_TOKEN_PATH', '~/.vault-token'],
    caFile: ['BAO_CACERT', 'BAO_CACERT_BYTES', 'BAO_CAPATH'],
    certFile: ['BAO_CLIENT_CERT', 'BAO_CLIENT_CERT_BYTES'],
    keyFile: ['BAO_CLIENT_KEY', 'BAO_CLIENT_KEY_BYTES'],
    serverName: 'BAO_TLS_SERVER_NAME',
    policy: `# Store this with "bao policy write quorumshift <file>".\n${vaultPolicy}`,
  },
};

export type Variables = Readonly<Record<string, string | undefined>>;

/** OpenBao reads `VAULT_X` in place of a `BAO_X` that is not set. An empty one counts as set. */
export function variableInUse(name: string, variables: Variables): string {
  return variables[name] === undefined ? name.replace(/^BAO_/, 'VAULT_') : name;
}
