/** Asks a running Consul, Nomad or Vault server which member it is (SITE-17). */
import { z } from 'zod';

import type { ServerApi } from './server-api.ts';
import { askVault, raftAddressOf } from './vault-adapter.ts';

/**
 * The aspects of a server's identity. If any of them changes, the server is another member, or no
 * member.
 */
export const aspects = ['id', 'name', 'group', 'isServer', 'address', 'port', 'protocol'] as const;

export type Aspect = (typeof aspects)[number];

/**
 * The values that the server may have for each aspect that it reports. There are several for a
 * standby of Vault, which reports only its group.
 */
export type Identity = Readonly<Partial<Record<Aspect, readonly string[]>>>;

const one = (value: string | number | undefined): string[] =>
  value === undefined ? [] : [String(value)];

const memberSchema = z.object({ Addr: z.string(), Tags: z.record(z.string(), z.string()) });

const consulSchema = z
  .object({
    Config: z.object({
      NodeID: z.string(),
      NodeName: z.string(),
      Datacenter: z.string(),
      Server: z.boolean(),
    }),
    Member: memberSchema,
  })
  .transform(({ Config, Member: { Addr, Tags } }): Identity => ({
    id: [Config.NodeID],
    name: [Config.NodeName],
    group: [Config.Datacenter],
    isServer: [String(Config.Server)],
    address: [Addr],
    port: one(Tags['port']),
    protocol: one(Tags['raft_vsn']),
  }));

const nomadSchema = z
  .object({
    config: z.object({ Ports: z.object({ RPC: z.number() }) }),
    member: memberSchema.extend({ Name: z.string() }),
  })
  .transform(({ config, member: { Name, Addr, Tags } }): Identity => ({
    id: one(Tags['id']),
    // `config.NodeName` is empty for the default name.
    name: [Name.slice(0, Name.lastIndexOf(`.${Tags['region']}`))],
    group: one(Tags['region']),
    isServer: ['true'],
    address: [Addr],
    port: one(config.Ports.RPC),
    protocol: one(Tags['raft_vsn']),
  }));

const advertisedSchema = z.object({ nodes: z.array(z.object({ cluster_address: z.string() })) });

/**
 * @param address Vault's configured Raft address, which distinguishes its standbys
 * @throws Error that says why the server does not report its identity
 */
export async function askIdentity(api: ServerApi, address?: string): Promise<Identity> {
  if (api.program === 'consul') return api.get('agent/self', consulSchema);
  if (api.program === 'nomad') return api.get('agent/self', nomadSchema);
  const { leader, servers } = await askVault(api);
  const active = raftAddressOf(leader.leader_cluster_address);
  const candidates = servers.filter(
    (server) => (server.leader ?? server.address === active) === leader.is_self,
  );
  const atAddress = candidates.filter((server) => server.address === address);
  const id = (atAddress.length === 1 ? atAddress : candidates).map((server) => server.node_id);
  if (leader.is_self) return { id, address: active === '' ? [] : [active] };
  // Raft keeps the address with which a server has joined, and not the address that the server now
  // advertises.
  const status = await api.get('sys/ha-status', advertisedSchema).catch(() => null);
  if (status === null) return { id };
  const advertised = status.nodes.map((node) => raftAddressOf(node.cluster_address));
  const all = new Set([...advertised, ...candidates.map((server) => server.address)]);
  return { id, address: [...all].filter((other) => other !== active && other !== '') };
}
