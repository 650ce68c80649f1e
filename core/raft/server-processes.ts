/** The part of a program's description (programs.ts) that tells how its process was set up. */
import type { ProgramName } from './programs.ts';

/**
 * A server's settings, by path in the configuration (`ports/http`), flag (`-client`) or environment
 * variable.
 */
type Settings = ReadonlyMap<string, string>;

export interface Listener {
  /**
   * The host as configured, so it may be empty, a wildcard, a template, or a list that includes
   * `unix://` paths.
   */
  readonly host: string;
  readonly port: number;
  readonly tls?: { readonly caFile: string; readonly certFile: string };
}

interface ServerProcess {
  readonly executable: RegExp;
  /** The first argument of a server. */
  readonly subcommand: string;
  readonly configFlags: readonly string[];
  /**
   * Returns where the server's API may listen. `blocks` has the same settings, separately for each
   * block.
   */
  readonly listeners: (settings: Settings, blocks: readonly Settings[]) => Listener[];
  /**
   * Where to find the server's Raft id if its API does not report the id. The file is relative to
   * the Raft directory.
   */
  readonly ownId?: { readonly settings: readonly string[]; readonly file: string };
}

function first(settings: Settings, ...names: string[]): string {
  return names.map((name) => settings.get(name)).find(Boolean) ?? '';
}

const isOn = (value: string) => /^(1|t|true)$/i.test(value);

export const serverProcesses: Readonly<Record<ProgramName, ServerProcess>> = {
  consul: {
    executable: /^consul/,
    subcommand: 'agent',
    configFlags: ['-config-dir', '-config-file'],
    listeners: (settings) => {
      const at = (scheme: string, usual: number) => ({
        host: first(settings, `addresses/${scheme}`, '-client', 'client_addr'),
        port: Number(first(settings, `-${scheme}-port`, `ports/${scheme}`) || usual),
      });
      const file = (key: string) => first(settings, `tls/https/${key}`, `tls/defaults/${key}`, key);
      const tls = { caFile: file('ca_file'), certFile: file('cert_file') };
      return [at('http', 8500), { ...at('https', -1), tls }].filter(({ port }) => port > 0);
    },
  },
  nomad: {
    executable: /^nomad/,
    subcommand: 'agent',
    configFlags: ['-config'],
    listeners: (settings) => {
      const get = (...names: string[]) => first(settings, ...names);
      const host = get('addresses/http', '-bind', 'bind_addr');
      const tls = { caFile: get('tls/ca_file'), certFile: get('tls/cert_file') };
      const port = Number(get('ports/http') || 4646);
      return [{ host, port, ...(isOn(get('tls/http')) && { tls }) }];
    },
  },
  vault: vaultProcess(/^(vault|bao|openbao)/, 'VAULT_RAFT_NODE_ID'),
  openbao: vaultProcess(/^(bao|openbao)/, 'BAO_RAFT_NODE_ID'),
};

/** A cluster that is declared as Vault's may run OpenBao. */
export function runsOpenBao(program: ProgramName | undefined, argv: readonly string[]): boolean {
  const name = argv[0]?.split('/').at(-1) ?? '';
  return (
    program === 'openbao' || (program === 'vault' && serverProcesses.openbao.executable.test(name))
  );
}

function vaultProcess(executable: RegExp, idVariable: string): ServerProcess {
  const storages = ['ha_storage', 'ha_backend', 'storage', 'backend'];
  return {
    executable,
    subcommand: 'server',
    configFlags: ['-config'],
    listeners: (_settings, blocks) =>
      blocks.flatMap((block) => {
        const socket = first(block, 'listener/unix/address');
        if (socket !== '') return { host: `unix://${socket}`, port: 0 };
        const get = (key: string) => first(block, `listener/tcp/${key}`);
        const [, host = '', port = 8200] = /^(.*):(\d+)$/.exec(get('address')) ?? [];
        const tls = { caFile: get('tls_client_ca_file'), certFile: get('tls_cert_file') };
        if (isOn(get('tls_disable'))) return { host, port: Number(port) };
        return tls.certFile === '' ? [] : { host, port: Number(port), tls };
      }),
    ownId: {
      settings: [idVariable, ...storages.map((block) => `${block}/raft/node_id`)],
      file: '../node-id',
    },
  };
}
