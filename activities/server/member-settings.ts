/**
 * Which storage and which identity a server's files, flags and variables select (SITE-17). Pure.
 * The order of precedence follows each program's source.
 */
import { isIP, SocketAddress } from 'node:net';
import { resolve } from 'node:path';

import { variableInUse, type Variables } from '../../core/raft/client-settings.ts';
import { hasVaultApi, type ProgramName } from '../../core/raft/programs.ts';
import { runsOpenBao } from '../../core/raft/server-processes.ts';
import type { Aspect } from '../members/adapters/server-identity.ts';
import type { ConfigFile } from './server-config.ts';
import { blockPathsOf, blocksOf, flagsOf, type Setting } from './server-settings.ts';

/** What a server is started with. */
export interface Launch {
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly variables: Variables;
  readonly files: readonly ConfigFile[];
}

export interface Chosen {
  /**
   * The setting's name as the operator has written it: `data_dir`, `-data-dir` or
   * `VAULT_RAFT_PATH`.
   */
  readonly name: string;
  readonly value: string;
  /** A file, "its command line" or "its environment"; null for a default. */
  readonly origin: string | null;
}

export interface MemberSettings {
  /** Null if nothing selects a Raft directory. */
  readonly storage: (Chosen & { readonly raftDir: string; readonly suffix: string }) | null;
  /** Without `id`, the server reads its id from the file `node-id` beside its Raft directory. */
  readonly identity: Readonly<Partial<Record<Aspect, Chosen | undefined>>>;
}

type Lookup = (...keys: string[]) => Chosen | undefined;

/** The settings that flags replace. */
const flagKeys: Readonly<Record<'consul' | 'nomad', Readonly<Record<string, string>>>> = {
  consul: {
    '-data-dir': 'data_dir',
    '-node-id': 'node_id',
    '-node': 'node_name',
    '-datacenter': 'datacenter',
    '-server': 'server',
    '-advertise': 'advertise_addr',
    '-bind': 'bind_addr',
    '-server-port': 'ports/server',
    '-raft-protocol': 'raft_protocol',
  },
  nomad: {
    '-data-dir': 'data_dir',
    '-node': 'name',
    '-region': 'region',
    '-server': 'server/enabled',
    '-bind': 'bind_addr',
    '-raft-protocol': 'server/raft_protocol',
  },
};

export function memberSettings(
  program: ProgramName,
  launch: Launch,
  hostname: string,
): MemberSettings {
  if (hasVaultApi(program)) return ofVault(program, launch);
  const get = lookup(layersOf(program, launch));
  return (program === 'consul' ? ofConsul : ofNomad)(get, { cwd: launch.cwd, hostname });
}

type Machine = { readonly cwd: string; readonly hostname: string };

function ofConsul(get: Lookup, { cwd, hostname }: Machine): MemberSettings {
  const or = (key: string, value: string): Chosen => get(key) ?? usual(key, value);
  return {
    storage: below(get('data_dir'), { cwd, suffix: 'raft' }),
    identity: {
      id: mapped(get('node_id'), (id) => id.toLowerCase()),
      name: mapped(or('node_name', hostname), (name) => name.trim()),
      group: mapped(or('datacenter', 'dc1'), (name) => name.toLowerCase()),
      isServer: mapped(or('server', 'false'), asBoolean),
      address: mapped(get('advertise_addr', 'bind_addr'), literalHost),
      port: or('ports/server', '8300'),
      protocol: get('raft_protocol'),
    },
  };
}

function ofNomad(get: Lookup, { cwd, hostname }: Machine): MemberSettings {
  const or = (key: string, value: string): Chosen => get(key) ?? usual(key, value);
  return {
    storage:
      below(get('server/data_dir'), { cwd, suffix: 'raft' }) ??
      below(get('data_dir'), { cwd, suffix: 'server/raft' }),
    identity: {
      name: or('name', hostname),
      group: or('region', 'global'),
      isServer: mapped(or('server/enabled', 'false'), asBoolean),
      // Nomad's Raft address has the same host as its gossip address.
      address: mapped(get('advertise/serf', 'addresses/serf', 'bind_addr'), literalHost),
      port: or('ports/rpc', '4647'),
      protocol: get('server/raft_protocol'),
    },
  };
}

function ofVault(program: ProgramName, { argv, cwd, variables, files }: Launch): MemberSettings {
  const prefix = runsOpenBao(program, argv) ? 'BAO' : 'VAULT';
  const variable = (suffix: string): Chosen | undefined => {
    const name = variableInUse(`${prefix}_${suffix}`, variables);
    const value = variables[name];
    return value ? { name, value, origin: 'its environment' } : undefined;
  };
  // The last file that has a storage block overrides all earlier files, whatever the block's type.
  const [stanza] = [/^(storage|backend)\//, /^ha_(storage|backend)\//].flatMap((kind) => {
    const pathIn = ({ text }: ConfigFile): string | undefined =>
      blockPathsOf(text ?? '').find((path) => kind.test(path));
    const file = files.findLast((one) => pathIn(one) !== undefined);
    const [word, type] = (file && pathIn(file))?.split('/') ?? [];
    return file !== undefined && type === 'raft' ? { file, block: `${word}/raft` } : [];
  });
  if (stanza === undefined) return { storage: null, identity: {} };
  const inStanza = (key: string): Chosen | undefined =>
    lookup(inFiles([stanza.file]))(`${stanza.block}/${key}`);
  const address =
    variable('CLUSTER_ADDR') ?? lookup(inFiles(files))('cluster_addr') ?? inStanza('cluster_addr');
  return {
    storage: below(variable('RAFT_PATH') ?? inStanza('path'), { cwd, suffix: 'raft' }),
    identity: {
      id: variable('RAFT_NODE_ID') ?? inStanza('node_id'),
      address: mapped(address, (url) => /^(?:https?:\/\/)?([^{}/]+:\d+)\/?$/.exec(url)?.[1]),
    },
  };
}

type Layer = readonly [key: string, chosen: Chosen];

/** Lists the settings from files and flags. A later setting replaces an earlier one. */
function layersOf(program: 'consul' | 'nomad', { argv, files }: Launch): Layer[] {
  const origin = 'its command line';
  const flags = flagsOf(argv);
  const ofFlags = flags.flatMap(([name, given]): Layer[] => {
    const key = flagKeys[program][name];
    // A boolean flag has no value of its own, unless it is written with "=".
    const value = name === '-server' && !/^(0|f|false)$/i.test(given) ? 'true' : given;
    return key === undefined ? [] : [[key, { name, value, origin }]];
  });
  const inline = flags.flatMap(([name, text]) => (name === '-hcl' ? { path: origin, text } : []));
  const all = [...inFiles(files), ...ofFlags, ...inFiles(inline)];
  if (program === 'consul') return all;
  // When Nomad merges its configuration, a later layer never turns `enabled` off.
  const isEnabling = ([key, { value }]: Layer): boolean =>
    key === 'server/enabled' && asBoolean(value) === 'true';
  return [...all, ...all.filter(isEnabling)];
}

function inFiles(files: readonly ConfigFile[]): Layer[] {
  return files.flatMap(({ path: origin, text }) =>
    blocksOf(text ?? '')
      .flat()
      .map(([key, value]: Setting): Layer => {
        return [key.toLowerCase(), { name: key.replaceAll('/', '.'), value, origin }];
      }),
  );
}

function lookup(layers: readonly Layer[]): Lookup {
  const chosen = new Map(layers.filter(([, { value }]) => value !== '' && value !== 'null'));
  return (...keys) => keys.map((key) => chosen.get(key)).find(Boolean);
}

function usual(key: string, value: string): Chosen {
  return { name: key.replaceAll('/', '.'), value, origin: null };
}

function below(
  chosen: Chosen | undefined,
  { cwd, suffix }: { readonly cwd: string; readonly suffix: string },
): MemberSettings['storage'] {
  return chosen ? { ...chosen, suffix, raftDir: resolve(cwd, chosen.value, suffix) } : null;
}

function mapped(
  chosen: Chosen | undefined,
  change: (value: string) => string | undefined,
): Chosen | undefined {
  const value = chosen && change(chosen.value);
  return chosen && value !== undefined ? { ...chosen, value } : undefined;
}

const asBoolean = (value: string): string => String(/^(1|t|true)$/i.test(value));

/**
 * Returns the IP address in a value. Undefined for a wildcard, a host name or a template, which
 * only the server can resolve.
 */
function literalHost(value: string): string | undefined {
  const host = isIP(value) === 0 ? value.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1') : value;
  if (isIP(host) === 0) return undefined;
  const { address } = new SocketAddress({
    address: host,
    family: isIP(host) === 4 ? 'ipv4' : 'ipv6',
  });
  return ['0.0.0.0', '::'].includes(address) ? undefined : address;
}
