/**
 * Describes each program that has a built-in adapter. Pure, because workflows use it. The other
 * half of a description talks to the server (activities/members/adapters/server-program.ts).
 */

export const programNames = ['consul', 'nomad', 'vault', 'openbao'] as const;

export type ProgramName = (typeof programNames)[number];

export type Version = readonly [major: number, minor: number, patch?: number];

export type LogStore = 'boltdb' | 'wal';

/** How the checks of a group differ for a program. */
type Trait =
  /**
   * A server does not report whether its configuration is committed. It is if all servers have the
   * same one, so they are compared.
   */
  | 'hidesChanges'
  /** A server does not report its Raft term. */
  | 'hidesTerm'
  /** The leader can only step down, and not name its successor. */
  | 'stepsDown'
  /** Autopilot removes a server that is down from the group, and adds it again when it is back. */
  | 'removesStopped'
  /** A server runs no Raft until it is unsealed, so its probe passes before it has rejoined. */
  | 'startsSealed';

/** The setting that selects the log store. Without it, a server uses its `raft.db`. */
export interface StoreSetting {
  /** The nested blocks that contain it. */
  readonly block: readonly string[];
  /** An older name of the outermost block, which the server still accepts. */
  readonly formerWord?: string;
  readonly key: string;
  readonly values: Readonly<Record<LogStore, string>>;
  /** Whether the block is optional, so that a file of ours can add it. */
  readonly isOptional: boolean;
  /** Whether the blocks of several files are merged. Otherwise the last replaces the others. */
  readonly isMerged: boolean;
  /** A block beside which the server refuses this one. */
  readonly rival?: { readonly block: readonly string[]; readonly remedy: string };
}

export interface Program {
  readonly title: string;
  /** The name of its executable. */
  readonly command: string;
  readonly traits: readonly Trait[];
  /** As its vendor's packages install it, like `raftDir` and `serverConfig`. */
  readonly url: string;
  readonly raftDir: string;
  readonly serverConfig: string;
  /** The options of its storage URIs. */
  readonly uriQuery: string;
  /** The file that serves as its snapshot, relative to the Raft directory. */
  readonly database?: string;
  readonly tokenHeader: string;
  /** A request without a token, and a pattern that the response of a started server matches. */
  readonly probe: { readonly path: string; readonly pattern: string; readonly comment: string };
  readonly setting: StoreSetting;
  readonly walSince: Version;
  /** The vendor calls WAL experimental in earlier versions. Null if it does so in all. */
  readonly walStableSince: Version | null;
  /** From this version, a server without the setting and without a `raft.db` uses WAL. */
  readonly walDefaultSince?: Version;
  readonly transferSince: Version;
  /** The oldest and the newest minor version that the tests migrate. */
  readonly tested: readonly [oldest: Version, newest: Version];
}

const knowsLeader = {
  path: 'status/leader',
  pattern: ':',
  comment: 'The server has rejoined when it knows the leader.',
};

const backend = { key: 'backend', values: { boltdb: 'boltdb', wal: 'wal' }, isOptional: true };

const vault: Program = {
  title: 'Vault',
  command: 'vault',
  traits: ['hidesTerm', 'stepsDown', 'startsSealed'],
  url: 'https://127.0.0.1:8200',
  raftDir: '/opt/vault/data/raft',
  serverConfig: '/etc/vault.d/vault.hcl',
  database: '../vault.db',
  uriQuery: '?snapshots=external',
  tokenHeader: 'x-vault-token',
  probe: {
    path: 'sys/health?standbyok=true&perfstandbyok=true&sealedcode=200',
    pattern: 'initialized',
    comment:
      'A sealed server passes. The rollout waits until it is unsealed, and shows that reason.',
  },
  setting: {
    block: ['storage', 'raft'],
    formerWord: 'backend',
    key: 'raft_wal',
    values: { boltdb: 'false', wal: 'true' },
    isOptional: false,
    isMerged: false,
  },
  walSince: [1, 16],
  walStableSince: null,
  transferSince: [0, 0],
  tested: [
    [1, 19],
    [2, 0],
  ],
};

export const programs: Readonly<Record<ProgramName, Program>> = {
  consul: {
    title: 'Consul',
    command: 'consul',
    traits: ['hidesChanges', 'removesStopped'],
    url: 'http://127.0.0.1:8500',
    raftDir: '/opt/consul/raft',
    serverConfig: '/etc/consul.d',
    uriQuery: '',
    tokenHeader: 'x-consul-token',
    probe: knowsLeader,
    setting: { ...backend, block: ['raft_logstore'], isMerged: true },
    // On the WAL of 1.15.0 and 1.15.1, a follower that was disconnected may never catch up.
    walSince: [1, 15, 2],
    walStableSince: [1, 21],
    // https://github.com/hashicorp/consul/issues/21992
    walDefaultSince: [1, 20, 1],
    transferSince: [1, 15],
    tested: [
      [1, 7],
      [1, 7],
    ],
  },
  nomad: {
    title: 'Nomad',
    command: 'nomad',
    traits: ['hidesChanges', 'removesStopped'],
    url: 'http://127.0.0.1:4646',
    raftDir: '/opt/nomad/data/server/raft',
    serverConfig: '/etc/nomad.d',
    uriQuery: '',
    tokenHeader: 'x-nomad-token',
    probe: knowsLeader,
    setting: {
      ...backend,
      block: ['server', 'raft_logstore'],
      isMerged: false,
      rival: {
        block: ['server', 'raft_boltdb'],
        remedy: 'move its settings into raft_logstore { boltdb { ... } }',
      },
    },
    walSince: [2, 0],
    walStableSince: [2, 0],
    transferSince: [1, 7],
    tested: [
      [1, 4],
      [1, 11],
    ],
  },
  vault,
  // It has no WAL, which the `fork` of each of its releases says.
  openbao: {
    ...vault,
    title: 'OpenBao',
    command: 'bao',
    raftDir: '/opt/openbao/data/raft',
    serverConfig: '/etc/openbao/openbao.hcl',
    tested: [
      [2, 7],
      [2, 7],
    ],
  },
};

export function hasVaultApi(program: ProgramName | undefined): program is 'vault' | 'openbao' {
  return program === 'vault' || program === 'openbao';
}

export function hasTrait(view: { readonly program?: ProgramName } | null, trait: Trait): boolean {
  return view?.program !== undefined && programs[view.program].traits.includes(trait);
}

export function isAtLeast([major, minor, patch = 0]: Version, since: Version): boolean {
  return (major - since[0] || minor - since[1] || patch - (since[2] ?? 0)) >= 0;
}

/** What a server runs. */
export interface Release {
  readonly version: Version;
  /** The name of a fork that has the program's API, but no WAL. */
  readonly fork?: string;
}

/** The program that a server runs. An operator may have named OpenBao as `vault`. */
export function actualProgram(named: ProgramName, { fork }: Pick<Release, 'fork'>): ProgramName {
  return programNames.find((name) => programs[name].title === fork) ?? named;
}

/** Such as "Consul 1.7". */
export function releaseText(program: ProgramName, { version, fork }: Release): string {
  return `${fork ?? programs[program].title} ${version[0]}.${version[1]}`;
}

/** Whether it has the setting, even if its WAL should not be used. */
export function knowsWal(program: ProgramName, { version, fork }: Release): boolean {
  const [major, minor] = programs[program].walSince;
  return fork === undefined && isAtLeast(version, [major, minor]);
}

/** Why the release must not run on WAL; null if it can. */
export function walProblem(program: ProgramName, release: Release): string | null {
  const { title, walSince } = programs[program];
  const { version, fork } = release;
  const lacks = `${releaseText(program, release)} has only boltdb`;
  if (fork !== undefined) return `${lacks}, and no wal`;
  if (isAtLeast(version, walSince)) return null;
  const isFaulty = knowsWal(program, release);
  const what = isFaulty ? `the wal of ${title} ${version.join('.')} has known defects` : lacks;
  return `${what}; wal needs ${walSince.join('.')} or later`;
}

/** Null unless the vendor calls the WAL of this release experimental. */
export function walCaution(program: ProgramName, release: Release): string | null {
  const { walStableSince } = programs[program];
  if (walStableSince !== null && isAtLeast(release.version, walStableSince)) return null;
  return `HashiCorp calls the WAL of ${releaseText(program, release)} experimental`;
}

/** Null if the release is within the range of versions that the tests migrate. */
export function untestedCaution(program: ProgramName, release: Release): string | null {
  const { title, tested } = programs[actualProgram(program, release)];
  const minor: Version = [release.version[0], release.version[1]];
  const isInRange = isAtLeast(minor, tested[0]) && isAtLeast(tested[1], minor);
  if (isInRange) return null;
  const range = [...new Set(tested.map((version) => version.join('.')))].join(' to ');
  return `Quorumshift is tested with ${title} ${range}, and not with ${releaseText(program, release)}`;
}
