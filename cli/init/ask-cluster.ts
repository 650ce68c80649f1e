/** Asks one server of Consul, Nomad or Vault for its cluster, with the adapters' own requests. */
import { z } from 'zod';

import { askServer } from '../../activities/members/adapters/consul-nomad-adapter.ts';
import { ServerApi } from '../../activities/members/adapters/server-api.ts';
import { askVault, raftAddressOf } from '../../activities/members/adapters/vault-adapter.ts';
import { fail, messageOf } from '../../core/errors.ts';
import type { ServerAccess } from '../../schemas/agent-config.ts';
import { oneLine } from '../text/output.ts';
import type { Version } from './program-defaults.ts';

export interface FoundServer {
  readonly name: string;
  readonly raftId: string;
  /** Of its Raft address. An IPv6 address is in brackets. */
  readonly host: string;
  /** The address of its API; null if the cluster does not report one of its own for it. */
  readonly url: string | null;
}

export interface FoundCluster {
  /** Of the server that was asked, as is `raftDir`. */
  readonly version: Version;
  readonly raftDir: string | null;
  readonly servers: readonly FoundServer[];
}

const haStatusSchema = z.object({
  nodes: z.array(z.object({ api_address: z.string(), cluster_address: z.string() })),
});

/** @throws `init.no-answer` */
export async function askCluster(access: ServerAccess): Promise<FoundCluster> {
  const { kind, url } = access;
  const api = new ServerApi(access);
  try {
    return await (kind === 'vault' ? askVaultCluster(api) : askOtherCluster(kind, api));
  } catch (cause) {
    throw fail('init.no-answer', { url, reason: oneLine(messageOf(cause)) }, { cause });
  }
}

async function askOtherCluster(program: 'consul' | 'nomad', api: ServerApi): Promise<FoundCluster> {
  const { version, raftDir, servers, nameSuffix } = await askServer(program, api);
  return {
    version: versionOf(version),
    raftDir,
    servers: servers.map(({ ID, Node, Address }) => {
      if (Node === '(unknown)') throw new Error(`it does not know the server at ${Address}`);
      const name = Node.endsWith(nameSuffix)
        ? Node.slice(0, Node.length - nameSuffix.length)
        : Node;
      return { name, raftId: ID, host: hostOf(Address), url: null };
    }),
  };
}

async function askVaultCluster(api: ServerApi): Promise<FoundCluster> {
  const { version, servers } = await askVault(api);
  const { nodes } = await api.get('sys/ha-status', haStatusSchema);
  // An address that several servers advertise is that of a load balancer.
  const own = nodes.filter(
    (node) => !nodes.some((other) => other !== node && other.api_address === node.api_address),
  );
  return {
    version: versionOf(version),
    raftDir: null,
    servers: servers.map(({ node_id: raftId, address }) => {
      const node = own.find((one) => raftAddressOf(one.cluster_address) === address);
      return { name: raftId, raftId, host: hostOf(address), url: node?.api_address ?? null };
    }),
  };
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, '');
}

function versionOf(text: string): Version {
  const [, major, minor] = /^v?(\d+)\.(\d+)/.exec(text) ?? [];
  if (major === undefined) throw new Error(`its version is "${text.slice(0, 40)}"`);
  return [Number(major), Number(minor)];
}
