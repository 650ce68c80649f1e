/** Consul, Nomad or Vault on machines, with a private CA, ACLs and a token of least privilege. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';

import { clientSettings } from '../../../core/raft/client-settings.ts';
import { hasVaultApi, programs, type ProgramName } from '../../../core/raft/programs.ts';
import { findCondaProgram, installCondaProgram } from '../../setup/conda-programs.ts';
import { proxyEnvironment } from '../../setup/process-environment.ts';
import { toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import type { Machine, MachineSpec } from './machine.ts';
import { Network } from './network.ts';
import {
  certificatesScript,
  configDirectory,
  ports,
  settings,
  staticKeyFile,
  transit,
  unitOf,
} from './server-files.ts';

export interface ClusterOptions {
  /** Further machines, without a server. */
  readonly others?: readonly string[];
  readonly shared?: MachineSpec['shared'];
  readonly size?: number;
  /** Installs this version of the program instead of the usual one. */
  readonly version?: string;
  /** See `ServerSpec`. */
  readonly isPlain?: boolean;
}

const listPaths = {
  vault: 'kv/?list=true',
  openbao: 'kv/?list=true',
  consul: 'kv/?keys&stale',
  nomad: 'vars?stale',
};

async function executableOf(program: ProgramName, version?: string): Promise<string> {
  if (program === 'openbao') return process.env[toolchains.openbao] ?? '';
  if (version !== undefined) await installCondaProgram(program, proxyEnvironment(), version);
  return findCondaProgram(program, process.env, version) ?? '';
}

export class InstalledCluster {
  readonly program: ProgramName;
  readonly network: Network;
  readonly servers: Machine[];
  /** The operator's, which is also in that computer's file `token`. */
  token = '';
  readonly acknowledged: string[] = [];
  readonly #isPlain: boolean;
  #rootToken: string = randomUUID();
  #unsealKeys: readonly string[] = [];

  /** The machines are `vault-1` and so on. */
  static async start(
    program: ProgramName,
    options: ClusterOptions = {},
  ): Promise<InstalledCluster> {
    const { others = [], shared = {}, size = 3, isPlain = false, version } = options;
    const names = Array.from({ length: size }, (_, i) => `${program}-${i + 1}`);
    const binary = {
      [`/usr/bin/${programs[program].command}`]: await executableOf(program, version),
    };
    const network = await Network.start([...names, ...others], { ...binary, ...shared });
    await network.operator.run(certificatesScript([...names, ...others, 'operator']));
    return InstalledCluster.startOn(program, network, {
      servers: network.machines.slice(0, size),
      isPlain,
    });
  }

  /** On machines that have the program already, and may run another one. */
  static async startOn(
    program: ProgramName,
    network: Network,
    { servers, isPlain = false }: { servers: Machine[]; isPlain?: boolean },
  ): Promise<InstalledCluster> {
    const cluster = new InstalledCluster(program, network, { servers, isPlain });
    try {
      if (program === 'vault' && !isPlain) await cluster.#startTransit();
      await Promise.all(cluster.servers.map((machine) => cluster.#install(machine)));
      await cluster.#initialize();
      await cluster.newToken();
      await eventually('a first write', () => cluster.write());
      await cluster.untilHealthy();
      return cluster;
    } catch (error) {
      console.log((await cluster.servers[0]?.attempt(`journalctl -n 30 -u ${program}`))?.text);
      await network.close();
      throw error;
    }
  }

  private constructor(
    program: ProgramName,
    network: Network,
    { servers, isPlain }: { servers: Machine[]; isPlain: boolean },
  ) {
    this.program = program;
    this.network = network;
    this.servers = servers;
    this.#isPlain = isPlain;
  }

  get rootToken(): string {
    return this.#rootToken;
  }

  get unsealKeys(): readonly string[] {
    return this.#unsealKeys;
  }

  /** With which the program's own command line works on the operator's computer. */
  get variables(): Record<string, string> {
    const tls = `${this.network.operator.directory}/tls`;
    return {
      vault: { VAULT_TOKEN: this.token, VAULT_CACERT: `${tls}/ca.pem` },
      openbao: { BAO_TOKEN: this.token, BAO_CACERT: `${tls}/ca.pem` },
      consul: { CONSUL_HTTP_TOKEN: this.token, CONSUL_CACERT: `${tls}/ca.pem` },
      nomad: {
        NOMAD_TOKEN: this.token,
        NOMAD_CACERT: `${tls}/ca.pem`,
        NOMAD_CLIENT_CERT: `${tls}/operator.pem`,
        NOMAD_CLIENT_KEY: `${tls}/operator.key`,
      },
    }[this.program];
  }

  /** From the operator's computer, with every right. @returns the body, or null if it fails */
  async call(server: string, path: string, put?: object): Promise<string | null> {
    const { program } = this;
    const body = put === undefined ? '' : `-X PUT -d '${JSON.stringify(put)}'`;
    const url = `${this.#isPlain ? 'http' : 'https'}://${server}:${ports[program]}/v1/${path}`;
    const tls = '--cacert tls/ca.pem --cert tls/operator.pem --key tls/operator.key';
    // A standby that cannot forward a request redirects it. Without -L, curl calls that a success.
    const script = `curl -sfL --max-redirs 0 --noproxy '*' -m 30 ${tls} -H @- ${body} '${url}'`;
    const header =
      path === 'acl/bootstrap' ? '' : `${programs[program].tokenHeader}: ${this.#rootToken}`;
    const { code, text } = await this.network.operator.attempt(script, header);
    return code === 0 ? text : null;
  }

  /** Repeats a request to the first server until it succeeds. */
  async put<Answer>(path: string, body: object): Promise<Answer> {
    const { text } = await eventually(path, async () => {
      const answer = await this.call(this.servers[0]?.name ?? '', path, body);
      return answer !== null && { text: answer };
    });
    return JSON.parse(text || '{}') as Answer;
  }

  /** Tries each server. @returns whether one has acknowledged a new key */
  async write(): Promise<boolean> {
    const key = randomUUID();
    const path = `${this.program === 'nomad' ? 'var' : 'kv'}/${key}`;
    for (const { name } of this.servers) {
      if ((await this.call(name, path, { Items: { key } })) === null) continue;
      this.acknowledged.push(key);
      return true;
    }
    return false;
  }

  /** The acknowledged keys that a server does not return. */
  async lostKeys(): Promise<string[]> {
    const lists = await Promise.all(
      this.servers.map(({ name }) => this.call(name, listPaths[this.program])),
    );
    return this.acknowledged.filter((key) => lists.some((list) => list?.includes(key) !== true));
  }

  /** Unseals each Vault server that does not do so itself, which takes three keys. */
  async unseal(keys: number = 3): Promise<void> {
    for (const { name } of this.#isPlain ? this.servers : [])
      for (const key of this.#unsealKeys.slice(0, keys))
        await this.call(name, 'sys/unseal', { key });
  }

  /** Autopilot may have removed a stopped server, and calls the others healthy. */
  async untilHealthy(): Promise<void> {
    const path = hasVaultApi(this.program)
      ? 'sys/storage/raft/autopilot/state'
      : 'operator/autopilot/health';
    await eventually('healthy voters', async () => {
      await this.unseal();
      const text = (await this.call(this.servers[0]?.name ?? '', path)) ?? '';
      const voters = text.match(/"Voter":true|"status":"(voter|leader)"/g) ?? [];
      return voters.length === this.servers.length && !/"healthy":false/i.test(text);
    });
  }

  /** Gives the operator a token with the policy that `migrate` prints. */
  async newToken(ttl = '12h'): Promise<void> {
    const [path, body] = (
      {
        vault: ['auth/token/create', { policies: ['migrate'], ttl }],
        consul: ['acl/token', { Policies: [{ Name: 'migrate' }], ExpirationTTL: ttl }],
        nomad: ['acl/token', { Type: 'management', ExpirationTTL: ttl }],
      } as const
    )[hasVaultApi(this.program) ? 'vault' : this.program];
    const made = await this.put<{ SecretID: string; auth?: { client_token: string } }>(path, body);
    this.token = made.auth?.client_token ?? made.SecretID;
    await this.network.operator.write('token', this.token);
  }

  async add(machine: Machine): Promise<void> {
    await this.#install(machine);
    this.servers.push(machine);
    await this.untilHealthy();
  }

  async #install(machine: Machine): Promise<void> {
    const { program } = this;
    const { name, address } = machine;
    const names = this.servers.map((one) => one.name);
    const spec = { name, address, names, isPlain: this.#isPlain, rootToken: this.#rootToken };
    for (const [to, from] of Object.entries({
      ca: 'ca.pem',
      cert: `${name}.pem`,
      key: `${name}.key`,
    }))
      await machine.write(
        `/etc/tls/${to}.pem`,
        await readFile(`${this.network.operator.directory}/tls/${from}`, 'utf8'),
      );
    await machine.write(`/usr/lib/systemd/system/${program}.service`, unitOf(program));
    await machine.write(`${configDirectory(program)}/${program}.hcl`, settings[program](spec));
    if (program === 'vault')
      await machine.write('/etc/vault.d/vault.env', `VAULT_TOKEN=${transit.token}\n`);
    if (program === 'openbao') {
      await machine.write(staticKeyFile, 'k'.repeat(32));
      await machine.write(
        '/etc/openbao/openbao.env',
        `BAO_RAFT_NODE_ID=${name}\nVAULT_RAFT_NODE_ID=ignored\n`,
      );
    }
    await machine.run(`
      useradd --system --user-group --shell /bin/false ${program}
      mkdir -p /opt/${hasVaultApi(program) ? `${program}/data` : program}
      chown -R ${program}: /opt/${program} ${configDirectory(program)} /etc/tls
      systemctl enable --now ${program}`);
  }

  async #startTransit(): Promise<void> {
    const { operator } = this.network;
    const address = `${operator.address}:${transit.port}`;
    const flags = `-dev -dev-no-store-token -dev-root-token-id=${transit.token} -dev-listen-address=${address}`;
    const command = operator.command(
      process.env[toolchains.vault] ?? '',
      'server',
      ...flags.split(' '),
    );
    this.network.endWithIt(
      spawn('setpriv', ['--pdeathsig', 'KILL', ...command], { stdio: 'ignore' }),
    );
    const curl = `curl -sf --noproxy '*' -H 'X-Vault-Token: ${transit.token}' http://${address}/v1`;
    const mount = `${curl}/sys/mounts/transit -d '{"type":"transit"}'`;
    await eventually('the transit engine', async () => (await operator.attempt(mount)).code === 0);
    await operator.run(`${curl}/transit/keys/unseal -d {}`);
  }

  async #initialize(): Promise<void> {
    const { policy } = clientSettings[this.program];
    if (this.program === 'consul')
      return this.put('acl/policy', { Name: 'migrate', Rules: policy });
    if (this.program === 'nomad')
      return this.put('acl/bootstrap', { BootstrapSecret: this.#rootToken });
    const kind = this.#isPlain ? 'secret' : 'recovery';
    const made = await this.put<{ keys: string[]; root_token: string }>('sys/init', {
      [`${kind}_shares`]: this.#isPlain ? 5 : 1,
      [`${kind}_threshold`]: this.#isPlain ? 3 : 1,
    });
    [this.#rootToken, this.#unsealKeys] = [made.root_token, made.keys];
    await this.unseal();
    await this.put('sys/storage/raft/autopilot/configuration', { server_stabilization_time: '1s' });
    await this.put('sys/mounts/kv', { type: 'kv' });
    await this.put('sys/policies/acl/migrate', { policy });
  }
}
