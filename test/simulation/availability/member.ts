/** A voter on a machine of its own: its process, its supervisor and its agent. */
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { Sealed } from '../../../activities/members/adapters/member-adapter.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import type { AgentObserver, AgentProcess } from '../machine/agent-process.ts';
import { RaftNode, type RaftGroup } from '../rollout/raft-group.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import type { Plan } from './plan.ts';

export const cluster = 'c1';

export interface Surroundings {
  readonly server: Server;
  readonly plan: Plan;
  group(): RaftGroup;
  observerOf(member: Member): AgentObserver;
  /** A hook is about to have its effect. */
  beforeHook(member: Member, run: HookRun): void;
}

/** As long as the probe that `init` writes waits for a leader. */
const probeMs = 600_000;

export abstract class Member extends RaftNode {
  abstract readonly agent: AgentProcess;
  abstract readonly uris: { readonly source: InstanceUris; readonly target: InstanceUris };
  isSealed = false;
  probeFailsUntilMs = 0;
  /** After a crash, nobody starts it by hand before this time. */
  neglectedUntilMs = 0;
  protected readonly world: World;
  protected readonly surroundings: Surroundings;

  constructor(member: string, surroundings: Surroundings) {
    super({ cluster, member, host: `m-${member}` });
    this.world = surroundings.server.world;
    this.surroundings = surroundings;
  }

  abstract get hasProcess(): boolean;

  /** Creates its storage, and starts all processes of its machine. */
  abstract install(): Promise<void>;

  /** Does nothing if it runs. The process may exit at once. */
  abstract start(): Promise<void>;

  abstract kill(): void;

  /** Stores something that the leader has sent. */
  abstract write(): Promise<void>;

  get workflowId(): string {
    return `replica/${this.name}`;
  }

  /** It votes, or will in a moment without anybody's help. */
  get isActive(): boolean {
    return this.hasProcess && !this.isSealed;
  }

  override isUpAt(nowMs: number): boolean {
    return this.isActive && nowMs >= this.downUntilMs;
  }

  override silence(): Error {
    return this.isSealed ? new Sealed('it is sealed') : super.silence();
  }

  /** @returns how it fails; null if the member is sealed or knows a leader */
  protected async probe({ signal }: HookRun): Promise<string | null> {
    const { world } = this;
    const endMs = world.nowMs + probeMs;
    while (world.nowMs < endMs) {
      if (signal?.aborted === true) break;
      if (!this.hasProcess) return 'it is not running';
      if (world.nowMs < this.probeFailsUntilMs) return 'exit code 1';
      if (this.isSealed) return null;
      if (this.isUpAt(world.nowMs) && this.surroundings.group().leader !== null) return null;
      await world.sleep(2_000);
    }
    return 'it knows no leader';
  }
}
