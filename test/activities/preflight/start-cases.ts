/**
 * Settings that name the missing path `@missing`, and what becomes of the start. A server that is
 * `warned` of starts in the tested version. `@cert` and `@key` are there.
 */
import type { ProgramName, Version } from '../../../core/raft/programs.ts';

export type Verdict = 'refused' | 'warned' | 'passed';

export type StartCase = readonly [verdict: Verdict, settings: string, variable?: string];

export const testedVersions: Readonly<Record<ProgramName, Version>> = {
  consul: [1, 7, 3],
  nomad: [1, 11, 3],
  vault: [2, 0, 1],
  openbao: [2, 7, 0],
};

const pair = 'tls_cert_file = "@cert", tls_key_file = "@key"';
const listener = (more: string) => `listener "tcp" { address = "127.0.0.1:8300", ${more} }`;
const joins = (more: string) => `retry_join { leader_api_addr = "https://127.0.0.1:1", ${more} }`;
const transit = (more: string, stanza = 'seal') =>
  `${stanza} "transit" { address = "https://127.0.0.1:1", key_name = "k", mount_path = "t", ${more} }`;
const kmip = (more: string) =>
  `seal "kmip" { endpoint = "127.0.0.1:1", kms_key_id = "1", ${more} }`;
const plugin = `plugin_directory = "@directory"
plugin "kms" "pkcs11" { command = "missing", version = "v1.0.0", sha256sum = "${'a'.repeat(64)}" }`;
const registers = 'service_registration "consul" { address = "127.0.0.1:1"';

const ofVaultApi: readonly StartCase[] = [
  ['refused', 'pid_file = "@missing/pid"'],
  ['refused', 'log_file = "@missing/"'],
  ['passed', 'pid_file = "@missing"'],
  ['refused', listener('tls_cert_file = "@missing", tls_key_file = "@key"')],
  ['refused', listener('tls_cert_file = "@cert", tls_key_file = "@missing"')],
  [
    'refused',
    listener(`${pair}, tls_client_ca_file = "@missing", tls_require_and_verify_client_cert = true`),
  ],
  ['warned', listener(`${pair}, tls_client_ca_file = "@missing"`)],
  ['passed', listener('tls_cert_file = "@missing", tls_disable = true')],
  ['refused', 'listener "unix" { address = "@missing/socket" }'],
  [
    'refused',
    `${joins('leader_ca_cert_file = "@missing"')}\n${joins('leader_ca_cert_file = "@cert"')}`,
  ],
  ['refused', joins('leader_client_cert_file = "@missing", leader_client_key_file = "@key"')],
  ['refused', joins('leader_client_cert_file = "@cert", leader_client_key_file = "@missing"')],
  ['refused', transit('tls_ca_cert = "@missing"')],
  ['refused', transit('tls_ca_path = "@missing"')],
  ['refused', transit('tls_client_cert = "@missing", tls_client_key = "@key"')],
  ['refused', transit('tls_client_cert = "@cert", tls_client_key = "@missing"')],
  ['refused', transit('token = "file://@missing"')],
  ['refused', transit('token = "t"'), 'VAULT_CACERT'],
  ['refused', transit('token = "t"'), 'VAULT_CAPATH'],
  ['passed', '', 'VAULT_CACERT'],
  ['warned', 'later_file = "@missing"'],
  ['warned', 'later_secret = "file://@missing"'],
  ['passed', 'later_file = "missing"'],
];

export const startCases: Readonly<Record<ProgramName, readonly StartCase[]>> = {
  consul: [
    ['refused', 'pid_file = "@missing/pid"'],
    ['warned', 'log_file = "@missing/log"'],
    ['refused', 'ca_file = "@missing"'],
    ['refused', 'ca_path = "@missing"'],
    ['passed', 'ca_file = "@cert", ca_path = "@missing"'],
    ['refused', 'cert_file = "@missing", key_file = "@key"'],
    ['refused', 'cert_file = "@cert", key_file = "@missing"'],
    ['warned', 'cert_file = "@missing"'],
    ['refused', 'addresses { http = "127.0.0.1 unix://@missing/socket" }'],
    ['passed', 'ui_dir = "@missing"'],
  ],
  nomad: [
    ['passed', 'log_file = "@missing/log", plugin_dir = "@missing"'],
    ['refused', 'tls { rpc = true, ca_file = "@missing", cert_file = "@cert", key_file = "@key" }'],
    [
      'refused',
      'tls { http = true, rpc = false, ca_file = "@cert", cert_file = "@missing", key_file = "@key" }',
    ],
    [
      'refused',
      'tls { rpc = false, ca_file = "@cert", cert_file = "@missing", key_file = "@key" }',
    ],
    [
      'warned',
      'tls { rpc = false, ca_file = "@cert", cert_file = "@cert", key_file = "@missing" }',
    ],
    [
      'refused',
      'tls { rpc = true, ca_file = "@cert", cert_file = "@cert", key_file = "@missing" }',
    ],
    ['warned', 'tls { ca_file = "@cert", cert_file = "@cert", key_file = "@missing" }'],
    ['refused', 'consul { ssl = true, ca_file = "@missing" }'],
    ['refused', 'consul { ssl = true, cert_file = "@missing", key_file = "@key" }'],
    ['refused', 'consul { ssl = true, cert_file = "@cert", key_file = "@missing" }'],
    ['passed', 'consul { ca_file = "@missing" }'],
    ['refused', '', 'CONSUL_HTTP_TOKEN_FILE'],
    ['warned', 'vault { enabled = true, address = "https://127.0.0.1:1", ca_file = "@missing" }'],
    ['passed', 'client { host_volume "v" { path = "@missing" } }'],
  ],
  vault: [
    ...ofVaultApi,
    ['warned', 'plugin_directory = "@missing"'],
    ['warned', `${registers}, scheme = "https", tls_ca_file = "@missing" }`],
    ['refused', `${registers} }`, 'CONSUL_HTTP_TOKEN_FILE'],
    [
      'refused',
      'storage "consul" { address = "127.0.0.1:1", scheme = "https", tls_ca_file = "@missing" }',
    ],
  ],
  openbao: [
    ...ofVaultApi,
    ['refused', 'plugin_directory = "@missing"'],
    ['refused', transit('token = "t"'), 'BAO_CACERT'],
    ['refused', transit('tls_ca_cert = "@missing"', 'kms')],
    ['refused', transit('tls_ca_cert = "@missing"', 'hsm')],
    [
      'refused',
      listener('tls_acme_ca_root = "@missing", tls_acme_ca_directory = "https://127.0.0.1:1"'),
    ],
    ['refused', kmip('client_cert = "@missing", client_key = "@key", ca_cert = "@cert"')],
    ['refused', kmip('client_cert = "@cert", client_key = "@missing", ca_cert = "@cert"')],
    ['refused', kmip('client_cert = "@cert", client_key = "@key", ca_cert = "@missing"')],
    ['refused', `${plugin}\nseal "pkcs11" {}`],
    ['passed', plugin],
  ],
};

const vaultBase = `api_addr = "http://127.0.0.1:8200", cluster_addr = "https://127.0.0.1:8201"
listener "tcp" { address = "127.0.0.1:8200", tls_disable = true }`;

const bases: Readonly<Record<ProgramName, string>> = {
  consul:
    'server = true, data_dir = "@directory", bind_addr = "127.0.0.1", disable_update_check = true',
  nomad: `data_dir = "@directory", bind_addr = "127.0.0.1", disable_update_check = true
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
server { enabled = true, bootstrap_expect = 1 }`,
  vault: `disable_mlock = true, ${vaultBase}`,
  openbao: vaultBase,
};

/** A whole configuration of a server on loopback, whose files are in `directory`. */
export function configurationOf(program: ProgramName, settings: string, directory: string): string {
  const isJoin = settings.startsWith('retry_join');
  const hasStorage = bases[program].includes('api_addr') && !settings.startsWith('storage');
  const storage = `storage "raft" { path = "@directory"\n${isJoin ? settings : ''}\n}`;
  return [bases[program], hasStorage ? storage : '', isJoin ? '' : settings, '']
    .join('\n')
    .replaceAll('@directory', directory)
    .replaceAll('@', `${directory}/`);
}
