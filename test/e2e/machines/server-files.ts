/** A server's unit and configuration, as the vendor's package and hardening guide have them. */
import type { ProgramName } from '../../../core/raft/programs.ts';

export interface ServerSpec {
  readonly name: string;
  readonly address: string;
  /** Of all servers. */
  readonly names: readonly string[];
  /** Only for Vault: no TLS, the machine's name as the node's id, and unsealing by hand. */
  readonly isPlain: boolean;
  readonly rootToken: string;
}

export const ports: Readonly<Record<ProgramName, number>> = {
  vault: 8200,
  openbao: 8200,
  consul: 8501,
  nomad: 4646,
};

/** The Vault on the operator's computer that unseals the others. */
export const transit = { port: 8100, token: 'transit-token' } as const;

export const configDirectory = (program: ProgramName): string =>
  program === 'openbao' ? '/etc/openbao' : `/etc/${program}.d`;

const vaultService = (command: string): string => `Type=notify
ProtectSystem=full
ProtectHome=read-only
PrivateTmp=yes
NoNewPrivileges=yes
ExecStart=/usr/bin/${command}
KillSignal=SIGINT
RestartSec=5
TimeoutStopSec=30`;

const services = {
  vault: vaultService('vault server -config=/etc/vault.d/vault.hcl'),
  openbao: vaultService('bao server -config=/etc/openbao/openbao.hcl'),
  consul: `ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/
KillSignal=SIGTERM`,
  nomad: `ExecStart=/usr/bin/nomad agent -config /etc/nomad.d
KillSignal=SIGINT`,
};

export const unitOf = (program: ProgramName): string => `[Unit]
Description=${program}
ConditionFileNotEmpty=${configDirectory(program)}/${program}.hcl
StartLimitIntervalSec=60
StartLimitBurst=3

[Service]
User=${program}
Group=${program}
EnvironmentFile=-${configDirectory(program)}/${program}.env
KillMode=process
Restart=on-failure
${services[program]}

[Install]
WantedBy=multi-user.target
`;

const tlsFiles = `ca_file = "/etc/tls/ca.pem"
cert_file = "/etc/tls/cert.pem"
key_file = "/etc/tls/key.pem"`;

const ownAddress = String.raw`"{{ GetInterfaceIP \"eth0\" }}"`;

const transitSeal = `
seal "transit" {
  address = "http://operator:${transit.port}"
  mount_path = "transit/"
  key_name = "unseal"
  disable_renewal = "true"
}
`;

export const staticKeyFile = '/etc/openbao/unseal.key';

const staticSeal = `
seal "static" {
  current_key_id = "1"
  current_key = "file://${staticKeyFile}"
}
`;

const vaultTls = `tls_cert_file = "/etc/tls/cert.pem"
  tls_key_file = "/etc/tls/key.pem"
  redact_version = true
  redact_addresses = true`;

function vaultSettings({ name, names, isPlain }: ServerSpec): string {
  const scheme = isPlain ? 'http' : 'https';
  return `disable_mlock = true
api_addr = "${scheme}://${name}:8200"
cluster_addr = "https://${name}:8201"

listener "tcp" {
  address = "0.0.0.0:8200"
  ${isPlain ? 'tls_disable = true' : vaultTls}
}

storage "raft" {
  path = "/opt/vault/data"
  node_id = "${isPlain ? name : `raft_${'abcdefg'[Number(name.at(-1)) - 1] ?? name}`}"
  performance_multiplier = 2
  autopilot_reconcile_interval = "3s"
  retry_join {
    leader_api_addr = "${scheme}://${names[0]}:8200"
    leader_ca_cert_file = "/etc/tls/ca.pem"
  }
}
${isPlain ? '' : transitSeal}`;
}

export const settings: Readonly<Record<ProgramName, (spec: ServerSpec) => string>> = {
  vault: vaultSettings,
  openbao: (spec) =>
    vaultSettings(spec)
      .replaceAll(/^ *(disable_mlock|redact_).*\n/gm, '')
      .replace('/opt/vault', '/opt/openbao')
      .replace(transitSeal, staticSeal),
  consul: ({ address, names, rootToken }) => `server = true
bootstrap_expect = ${names.length}
data_dir = "/opt/consul"
bind_addr = "${address}"
client_addr = ${ownAddress}
retry_join = ${JSON.stringify(names)}
disable_update_check = true
performance { raft_multiplier = 2 }
autopilot { server_stabilization_time = "1s" }
ports { http = -1, https = ${ports.consul} }
verify_incoming_rpc = true
verify_outgoing = true
verify_server_hostname = true
${tlsFiles}
acl {
  enabled = true
  default_policy = "deny"
  tokens { master = "${rootToken}", agent = "${rootToken}" }
}
`,
  nomad: ({ names }) => `data_dir = "/opt/nomad"
bind_addr = ${ownAddress}
disable_update_check = true
server {
  enabled = true
  bootstrap_expect = ${names.length}
  raft_multiplier = 2
  server_join { retry_join = ${JSON.stringify(names)}, retry_interval = "1s" }
}
consul { server_auto_join = false, auto_advertise = false }
autopilot { server_stabilization_time = "1s" }
acl { enabled = true }
tls {
http = true
rpc = true
verify_server_hostname = true
verify_https_client = true
${tlsFiles}
}
`,
};

/** Makes a private CA in `tls/`, and for each name a certificate that has no address. */
export function certificatesScript(names: readonly string[]): string {
  return `mkdir tls; cd tls
    new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2'
    $new -subj /CN=ca -keyout ca.key -out ca.pem
    for name in ${names.join(' ')}; do
      $new -subj /CN=$name -CA ca.pem -CAkey ca.key -keyout $name.key -out $name.pem \\
        -addext basicConstraints=CA:FALSE \\
        -addext subjectAltName=DNS:$name,DNS:server.dc1.consul,DNS:server.global.nomad
    done`;
}
