/** Three Vault or Consul servers on machines, installed as the vendor's package does it. */
import { randomUUID } from 'node:crypto';

import { toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import type { Machine, MachineSpec } from './machine.ts';
import { Network } from './network.ts';

type Program = 'vault' | 'consul';

const ports = { vault: 8200, consul: 8500 };

const services = {
  vault: `Type=notify
ProtectSystem=full
ProtectHome=read-only
PrivateTmp=yes
NoNewPrivileges=yes
ExecStart=/usr/bin/vault server -config=/etc/vault.d/vault.hcl
KillSignal=SIGINT
RestartSec=5
TimeoutStopSec=30`,
  consul: `ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/
KillSignal=SIGTERM`,
};

const unitOf = (program: Program) => `[Unit]
Description=${program}
ConditionFileNotEmpty=/etc/${program}.d/${program}.hcl
StartLimitIntervalSec=60
StartLimitBurst=3

[Service]
User=${program}
Group=${program}
EnvironmentFile=-/etc/${program}.d/${program}.env
KillMode=process
Restart=on-failure
${services[program]}

[Install]
WantedBy=multi-user.target
`;

const settings = {
  vault: ({ name }: Machine) => `disable_mlock = true
api_addr = "http://${name}:8200"
cluster_addr = "https://${name}:8201"

listener "tcp" {
  address = "0.0.0.0:8200"
  tls_disable = true
}

storage "raft" {
  path = "/opt/vault/data"
  node_id = "${name}"
  performance_multiplier = 2
  autopilot_reconcile_interval = "3s"
  retry_join {
    leader_api_addr = "http://vault-1:8200"
  }
}
`,
  consul: ({ address }: Machine) => `server = true
bootstrap_expect = 3
data_dir = "/opt/consul"
bind_addr = "${address}"
client_addr = "0.0.0.0"
retry_join = ["consul-1", "consul-2", "consul-3"]
disable_update_check = true
performance { raft_multiplier = 2 }
autopilot { server_stabilization_time = "1s" }
`,
};

export class InstalledCluster {
  readonly program: Program;
  readonly network: Network;
  /** Vault's root token. It is also in the operator's file `token`. */
  token = '';
  readonly acknowledged: string[] = [];
  #unsealKey = '';

  /** The machines are `vault-1` and so on. @param more.others further machines, without a server */
  static async start(
    program: Program,
    {
      others = [],
      shared = {},
    }: { others?: readonly string[]; shared?: MachineSpec['shared'] } = {},
  ): Promise<InstalledCluster> {
    const names = [1, 2, 3].map((n) => `${program}-${n}`);
    const binary = { [`/usr/bin/${program}`]: process.env[toolchains[program]] ?? '' };
    const network = await Network.start([...names, ...others], { ...binary, ...shared });
    const cluster = new InstalledCluster(program, network);
    try {
      await Promise.all(cluster.servers.map((machine) => cluster.#install(machine)));
      if (program === 'vault') await cluster.#initialize();
      await eventually('a first write', () => cluster.write());
      return cluster;
    } catch (error) {
      await network.close();
      throw error;
    }
  }

  private constructor(program: Program, network: Network) {
    this.program = program;
    this.network = network;
  }

  get servers(): Machine[] {
    return this.network.machines.slice(0, 3);
  }

  /** From the operator's computer. @returns the response's body, or null if the request fails */
  async call(server: string, path: string, put?: object): Promise<string | null> {
    const { program, token } = this;
    const body = put === undefined ? '' : `-X PUT -d '${JSON.stringify(put)}'`;
    const url = `http://${server}:${ports[program]}/v1/${path}`;
    // A standby that cannot forward a request redirects it. Without -L, curl calls that a success.
    const script = `curl -sfL --max-redirs 0 --noproxy '*' -m 30 -H @- ${body} '${url}'`;
    const { code, text } = await this.network.operator.attempt(
      script,
      `X-${program}-Token: ${token}`,
    );
    return code === 0 ? text : null;
  }

  /** Tries each server. @returns whether one has acknowledged a new key */
  async write(): Promise<boolean> {
    const key = randomUUID();
    for (const { name } of this.servers) {
      if ((await this.call(name, `kv/${key}`, { key })) === null) continue;
      this.acknowledged.push(key);
      return true;
    }
    return false;
  }

  /** The acknowledged keys that a server does not return. */
  async lostKeys(): Promise<string[]> {
    const path = this.program === 'vault' ? 'kv/?list=true' : 'kv/?keys&stale';
    const lists = await Promise.all(this.servers.map(({ name }) => this.call(name, path)));
    return this.acknowledged.filter((key) => lists.some((list) => list?.includes(key) !== true));
  }

  /** Unseals each Vault server that is sealed. */
  async unseal(): Promise<void> {
    for (const { name } of this.servers)
      await this.call(name, 'sys/unseal', { key: this.#unsealKey });
  }

  async #install(machine: Machine): Promise<void> {
    const { program } = this;
    await machine.write(`/usr/lib/systemd/system/${program}.service`, unitOf(program));
    await machine.write(`/etc/${program}.d/${program}.hcl`, settings[program](machine));
    await machine.run(`
      useradd --system --user-group --shell /bin/false ${program}
      mkdir -p /opt/${program === 'vault' ? 'vault/data' : program}
      chown -R ${program}: /opt/${program} /etc/${program}.d
      systemctl enable --now ${program} || { journalctl -n 20 -u ${program}; exit 1; }`);
  }

  async #initialize(): Promise<void> {
    const until = (path: string, put: object) =>
      eventually(path, async () => (await this.call('vault-1', path, put)) !== null);
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const made = await eventually('init', () => this.call('vault-1', 'sys/init', shares));
    const { keys, root_token: token } = JSON.parse(made) as { keys: [string]; root_token: string };
    [this.token, this.#unsealKey] = [token, keys[0]];
    await this.network.operator.write('token', token);
    await this.unseal();
    await until('sys/storage/raft/autopilot/configuration', { server_stabilization_time: '1s' });
    await until('sys/mounts/kv', { type: 'kv' });
    await eventually('three voters', async () => {
      await this.unseal();
      const configuration = await this.call('vault-1', 'sys/storage/raft/configuration');
      return configuration?.match(/"voter":true/g)?.length === 3;
    });
  }
}
