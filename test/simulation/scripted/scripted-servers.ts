/** The cluster `c1` of three servers with real Raft directories, which a fleet compacts. */
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import type { ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import type { Member, Surroundings } from '../availability/member.ts';
import type { Plan } from '../availability/plan.ts';
import { ServerMember } from '../availability/server-member.ts';
import { rolloutStart } from '../availability/starts.ts';
import type { AgentObserver } from '../machine/agent-process.ts';
import { ControlPlane } from '../rollout/control-plane.ts';
import { memberNames, RaftGroup } from '../rollout/raft-group.ts';
import { startOf } from '../rollout/simulate-rollout.ts';
import type { Server } from '../temporal/server.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

export class ScriptedServers implements Surroundings {
  readonly server: Server;
  readonly plan: Plan;
  readonly members: readonly ServerMember[];
  readonly control: ControlPlane;
  /** The times at which each hook has run, by `n1 start`. */
  readonly hooks = new Map<string, number[]>();
  readonly #group: RaftGroup;
  readonly #rollout: ClusterRollout;

  /** @param fleet has no clusters of its own, and lends its clock and its requests */
  constructor({ server }: ScriptedFleet, policy: Plan['policy']) {
    this.server = server;
    const usual = { seed: 1, voters: 3, live: 0, copyMs: 0, reactionMs: 0, faults: [] };
    this.plan = { ...usual, program: 'consul', by: 'rollout', change: 'compaction', policy };
    this.members = memberNames.map((name) => new ServerMember(name, this));
    this.#group = new RaftGroup(server.world, this.members, 'consul');
    const [request] = rolloutStart(this.plan, this.members).args;
    this.#rollout = (request as { rollout: { input: ClusterRollout } }).rollout.input;
    this.control = new ControlPlane(server, [this.#rollout]);
  }

  /** @returns the id of the fleet's workflow */
  async rollOut(): Promise<string> {
    await Promise.all(this.members.map((member) => member.install()));
    while (this.#group.leader?.member !== 'n3') this.#group.elect();
    const options = startOf({ scope: 'fleet' }, [this.#rollout]);
    void this.server.start(options);
    return options.workflowId;
  }

  get texts(): string[] {
    return this.control.notifications.map(({ text }) => text);
  }

  group(): RaftGroup {
    return this.#group;
  }

  observerOf(): AgentObserver {
    return { beforeTask: async () => {}, afterTask: () => {}, watch: (_, make) => make() };
  }

  beforeHook({ member }: Member, { hook }: HookRun): void {
    const key = `${member} ${hook}`;
    this.hooks.set(key, [...(this.hooks.get(key) ?? []), this.server.world.nowMs]);
  }
}
