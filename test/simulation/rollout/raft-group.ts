/** A Raft group of three voters, as their adapters and hooks see it. */
import type { MemberAdapter } from '../../../activities/members/adapters/member-adapter.ts';
import type { World } from '../world.ts';

export const memberNames = ['n1', 'n2', 'n3'] as const;

export class RaftNode {
  readonly cluster: string;
  readonly member: string;
  readonly host: string;
  /** By a hook, until the hook that starts it. */
  isStopped = false;
  /** It has crashed, and is down until then. */
  downUntilMs = 0;
  /** It has been started, and lags until then. */
  lagsUntilMs = 0;

  constructor({ cluster, member, host }: Pick<RaftNode, 'cluster' | 'member' | 'host'>) {
    this.cluster = cluster;
    this.member = member;
    this.host = host;
  }

  get name(): string {
    return `${this.cluster}/${this.member}`;
  }
}

export class RaftGroup {
  readonly nodes: readonly RaftNode[];
  /** When a node last became leader without a transfer. */
  electedMs = 0;
  readonly #world: World;
  #leader: RaftNode | null;
  #term = 5;

  constructor(world: World, nodes: readonly RaftNode[]) {
    this.#world = world;
    this.nodes = nodes;
    this.#leader = world.pick(nodes);
  }

  /** An election takes place when somebody looks. */
  get leader(): RaftNode | null {
    const up = this.nodes.filter((node) => this.isUp(node));
    if (up.length < 2) this.#leader = null;
    else if (!up.some((node) => node === this.#leader)) this.elect();
    return this.#leader;
  }

  isUp({ isStopped, downUntilMs }: RaftNode): boolean {
    return !isStopped && this.#world.nowMs >= downUntilMs;
  }

  elect(): void {
    const up = this.nodes.filter((node) => this.isUp(node));
    this.#leader = up.length < 2 ? null : this.#world.pick(up);
    this.#term += 1;
    this.electedMs = this.#world.nowMs;
  }

  adapter(node: RaftNode): MemberAdapter {
    return {
      view: async () => {
        if (!this.isUp(node)) throw new Error('it does not answer');
        const { leader } = this;
        const index = this.#world.nowMs < node.lagsUntilMs ? '1' : '5000';
        return {
          raftId: node.member,
          role: node === leader ? 'leader' : 'follower',
          term: `${this.#term}`,
          leader: leader?.member ?? null,
          commitIndex: '5000',
          appliedIndex: index,
          lastIndex: index,
          members: memberNames.map((raftId) => ({ raftId, voter: true })),
          changePending: false,
        };
      },
      transferLeadership: async (to) => {
        if (node !== this.leader) throw new Error('it does not lead');
        this.#leader = this.nodes.find(({ member }) => member === to) ?? null;
        this.#term += 1;
      },
    };
  }
}
