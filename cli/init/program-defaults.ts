/** How HashiCorp's packages install each program, and what its versions can do. */
import type { ProgramName } from '../../core/raft/programs.ts';

export type Version = readonly [major: number, minor: number];

export type LogStore = 'boltdb' | 'wal';

interface ProgramDefaults {
  readonly title: string;
  readonly url: string;
  /** Used if the server does not report it. */
  readonly raftDir: string;
  readonly serverConfig: string;
  readonly walSince: Version;
  readonly transferSince: Version;
}

export const programDefaults: Readonly<Record<ProgramName, ProgramDefaults>> = {
  consul: {
    title: 'Consul',
    url: 'http://127.0.0.1:8500',
    raftDir: '/opt/consul/raft',
    serverConfig: '/etc/consul.d',
    walSince: [1, 15],
    transferSince: [1, 15],
  },
  nomad: {
    title: 'Nomad',
    url: 'http://127.0.0.1:4646',
    raftDir: '/opt/nomad/data/server/raft',
    serverConfig: '/etc/nomad.d',
    walSince: [2, 0],
    transferSince: [1, 7],
  },
  vault: {
    title: 'Vault',
    url: 'https://127.0.0.1:8200',
    raftDir: '/opt/vault/data/raft',
    serverConfig: '/etc/vault.d/vault.hcl',
    walSince: [1, 16],
    transferSince: [0, 0],
  },
};

export function isAtLeast([major, minor]: Version, since: Version): boolean {
  return major === since[0] ? minor >= since[1] : major > since[0];
}
