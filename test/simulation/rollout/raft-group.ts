/** A Raft group of voters, as their adapters and hooks see it. */
import type { MemberAdapter } from '../../../activities/members/adapters/member-adapter.ts';
import type { ProgramName } from '../../../core/raft/programs.ts';
import type { World } from '../world.ts';

export const memberNames = ['n1', 'n2', 'n3'] as const;

export class RaftNode {
  readonly cluster: string;
  readonly member: string;
  readonly host: string;
  /** By a hook, until the hook that starts it. */
  isStopped = false;
  /** When a hook last stopped it. */
  stoppedMs = 0;
  /** It has crashed, and is down until then. */
  downUntilMs = 0;
  /** It has been started, and lags until then. */
  lagsUntilMs = 0;
  /** Until then it may vote, but does not answer its adapter. */
  silentUntilMs = 0;
  /** Its id in the Raft configuration: another once it is replaced, and null once it is dropped. */
  listedAs: string | null;
  hasSickSuccessor = false;

  constructor({ cluster, member, host }: Pick<RaftNode, 'cluster' | 'member' | 'host'>) {
    this.cluster = cluster;
    this.member = member;
    this.host = host;
    this.listedAs = member;
  }

  get name(): string {
    return `${this.cluster}/${this.member}`;
  }

  /** Whether it votes. */
  isUpAt(nowMs: number): boolean {
    return !this.isStopped && nowMs >= this.downUntilMs;
  }

  /** What its adapter throws while it is not up. */
  silence(): Error {
    return new Error('it does not answer');
  }
}

export class RaftGroup {
  readonly nodes: readonly RaftNode[];
  /** When a node last became leader without a transfer. */
  electedMs = 0;
  refusesTransfers = false;
  /** So many more step-downs end with the same leader. */
  futileStepDowns = 0;
  /** Those since an operator, a new run or another election gave a reason to try again. */
  unansweredStepDowns = 0;
  readonly #world: World;
  readonly #program: ProgramName | undefined;
  #leader: RaftNode | null;
  #term = 5;

  constructor(world: World, nodes: readonly RaftNode[], program?: ProgramName) {
    this.#program = program;
    this.#world = world;
    this.nodes = nodes;
    for (const node of nodes) world.nodes.set(node.name, node);
    this.#leader = world.pick(nodes);
  }

  get majority(): number {
    return Math.floor(this.nodes.length / 2) + 1;
  }

  /** An election takes place when somebody looks. */
  get leader(): RaftNode | null {
    const up = this.nodes.filter((node) => this.isUp(node));
    if (up.length < this.majority) this.#leader = null;
    else if (!up.some((node) => node === this.#leader)) this.elect();
    return this.#leader;
  }

  isUp(node: RaftNode): boolean {
    return node.isUpAt(this.#world.nowMs);
  }

  elect(): void {
    const up = this.nodes.filter((node) => this.isUp(node));
    this.#leader = up.length < this.majority ? null : this.#world.pick(up);
    this.#term += 1;
    this.unansweredStepDowns = 0;
    this.electedMs = this.#world.nowMs;
  }

  adapter(node: RaftNode): MemberAdapter {
    const adapter: MemberAdapter = {
      viewWithPeers: async () => ({
        ...(await adapter.view()),
        members: this.nodes.flatMap((one) => {
          const { listedAs: raftId, member, hasSickSuccessor } = one;
          const healthy = raftId === member ? this.isUp(one) : !hasSickSuccessor;
          return raftId === null ? [] : { raftId, voter: true, healthy };
        }),
      }),
      view: async () => {
        if (!this.isUp(node) || this.#world.nowMs < node.silentUntilMs) throw node.silence();
        const { leader } = this;
        // A Vault standby forwards the request for the configuration.
        if (leader === null && this.#program === 'vault') throw new Error('no server is active');
        const index = this.#world.nowMs < node.lagsUntilMs ? '1' : '5000';
        return {
          ...(this.#program && { program: this.#program }),
          raftId: node.member,
          role: node === leader ? 'leader' : 'follower',
          term: `${this.#term}`,
          leader: leader?.member ?? null,
          commitIndex: '5000',
          appliedIndex: index,
          lastIndex: index,
          members: this.nodes.flatMap(({ listedAs: raftId }) =>
            raftId === null ? [] : { raftId, voter: true },
          ),
          changePending: false,
        };
      },
      transferLeadership: async (to) => {
        if (node !== this.leader) throw new Error('it does not lead');
        if (this.refusesTransfers) throw new Error('it is busy');
        if (this.unansweredStepDowns >= 2)
          this.#world.violate('a leader steps down a third time in vain', node.name);
        const isFutile = this.futileStepDowns-- > 0;
        this.unansweredStepDowns = isFutile ? this.unansweredStepDowns + 1 : 0;
        if (!isFutile) this.#leader = this.nodes.find(({ member }) => member === to) ?? null;
        this.#term += 1;
      },
    };
    return adapter;
  }
}
