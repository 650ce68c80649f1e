/** Carries out the faults of a plan, each at its moment. */
import type { Freezing } from '../rollout/freezing.ts';
import type { RaftGroup } from '../rollout/raft-group.ts';
import type { Server } from '../temporal/server.ts';
import type { Member } from './member.ts';
import type { Model } from './model.ts';
import type { ClusterOperator } from './operator.ts';
import type { Fault, FaultKind, Plan } from './plan.ts';
import { backupName, raftPath } from './raft-directory.ts';
import { ServerMember } from './server-member.ts';
import { rolloutWorkflowId } from './starts.ts';

interface Targets {
  readonly server: Server;
  readonly plan: Plan;
  readonly group: RaftGroup;
  readonly members: readonly Member[];
  readonly model: Model;
  readonly operator: ClusterOperator;
  readonly freezing: Freezing;
}

interface Strike extends Targets {
  readonly member: Member;
  readonly choice: number;
  /** How long a fault lasts that passes. */
  readonly forMs: number;
}

const durationsMs = [10_000, 45_000, 100_000, 200_000, 300_000, 400_000, 900_000];

const strikes: Readonly<Record<FaultKind, (strike: Strike) => unknown>> = {
  'member dies': crash,
  'members die together': (strike) => {
    const spared = strike.choice % 2 === 0 ? strike.member : null;
    for (const member of strike.members) if (member !== spared) crash({ ...strike, member });
  },
  'members die on their targets': ({ members, model }) => {
    for (const member of members) {
      if (!(member instanceof ServerMember) || !member.isOnTarget || member.isInRepair) continue;
      member.crashesOnTarget = true;
      model.kill(member);
    }
  },
  'log is damaged': async (strike) => {
    const { server, model, choice } = strike;
    const member = soakingServer(strike);
    if (member === null) return;
    model.kill(member);
    member.isDamaged = member.crashesOnTarget = true;
    await member.directory.damage(member.backend, choice);
    server.world.reached.add('a log is damaged');
  },
  'machine is reverted': async (strike) => {
    const { server, model, plan } = strike;
    const member = soakingServer(strike);
    // With both workflows gone, nothing remembers the machine's last step (CUT-20).
    const lost = new Set(
      plan.faults.map(({ kind }) => kind).filter((kind) => kind.endsWith('is terminated')),
    );
    if (member === null || lost.size === 2) return;
    model.kill(member);
    member.agent.kill();
    Object.assign(model.of(member), { isReverted: true, backupSinceMs: Infinity });
    await member.revertMachine();
    server.world.reached.add('a machine goes back in time');
  },
  'probe fails': ({ server, member, forMs }) =>
    (member.probeFailsUntilMs = server.world.nowMs + forMs),
  'member votes but does not answer': ({ server, member, forMs }) =>
    (member.probeFailsUntilMs = member.silentUntilMs = server.world.nowMs + forMs),
  'target cannot be configured': ({ server, member, forMs }) => {
    if (member instanceof ServerMember) member.refusesTargetUntilMs = server.world.nowMs + forMs;
  },
  'seal is unavailable': ({ server, member, forMs }) => {
    if (member instanceof ServerMember) member.lacksSealUntilMs = server.world.nowMs + forMs;
  },
  'agent is down': ({ member, forMs }) => member.agent.kill(forMs),
  'leader changes': ({ group }) => group.elect(),
  'migration is terminated': ({ server, member }) => server.terminate(member.workflowId),
  'rollout is terminated': ({ server }) => server.terminate(rolloutWorkflowId),
  'backup file is left': async ({ server, member, model }) => {
    if (!(member instanceof ServerMember) || !member.hasProcess) return;
    if (model.of(member).backupSinceMs < Infinity || (await member.directory.isFenced())) return;
    await member.directory.put(backupName, 100_000);
    model.of(member).backupSinceMs = server.world.nowMs;
  },
  'operator writes peers.json': (strike) =>
    repair(strike, async (member) => {
      await member.directory.put('peers.json', 80);
      await strike.server.world.sleep(strike.forMs);
      // The server consumes the file, and continues on the same storage.
      strike.model.of(member).isAltered = false;
    }),
  'operator reverts by hand': (strike) => repair(strike, (member) => revert(member, strike)),
  'operator rolls back the member': ({ operator, member, choice }) =>
    operator.rollBack(member, { isDirect: choice % 5 < 2 }),
  'operator rolls back everything': ({ operator }) => operator.requestOfAll('rollback'),
  'operator cancels a rollback': ({ operator, member }) =>
    operator.request(member.workflowId, 'rollback --cancel'),
  'operator finalizes': ({ operator }) => operator.requestOfAll('complete'),
  'operator finalizes unhealthy nodes': ({ operator }) => operator.finalizeUnhealthy(),
  'operator freezes': ({ freezing, member }) => freezing.atRandom(member.cluster),
  'operator pauses': ({ operator, members, model }) => {
    for (const member of members) model.of(member).isPaused = true;
    return operator.requestOfAll('pause');
  },
};

function crash({ server, member, model, forMs }: Strike): void {
  member.neglectedUntilMs = server.world.nowMs + forMs;
  model.kill(member);
}

function soakingServer({ member, model, operator, plan }: Strike): ServerMember | null {
  if (!(member instanceof ServerMember) || plan.change === 'upgrade') return null;
  const isUndisturbed =
    member.hasProcess && !model.of(member).isAltered && operator.isAtRest(member);
  return member.isOnTarget && isUndisturbed ? member : null;
}

/** An operator leaves a server alone whose migration is taking steps. */
async function repair(
  { server, member, model, operator }: Strike,
  work: (member: ServerMember) => Promise<void>,
) {
  if (!(member instanceof ServerMember) || !member.hasProcess || !operator.isAtRest(member)) return;
  if (model.of(member).isAltered || model.of(member).isReverted) return;
  server.world.note('operator', `stops ${member.member} to repair it`);
  server.world.reached.add('a repair by hand');
  model.kill(member);
  member.isInRepair = model.of(member).isAltered = true;
  await work(member);
  member.isInRepair = false;
  server.world.note('operator', `has repaired ${member.member}, and starts it`);
  await member.start();
}

/** The vendor's way back to BoltDB: remove the files, and let the leader send everything again. */
async function revert(member: ServerMember, { server, plan, model, choice, forMs }: Strike) {
  const isWhole = member.backend === 'boltdb' || choice % 2 === 0;
  await member.directory.remove(isWhole ? raftPath : `${raftPath}/wal`);
  if (isWhole) model.of(member).backupSinceMs = Infinity;
  member.backend = 'boltdb';
  member.isOnTarget = false;
  await server.world.sleep(forMs);
  await member.refill();
  // An upgrade has left no storage of its own, so any complete one will do.
  if (plan.change === 'upgrade') model.of(member).isAltered = false;
}

export class Faults {
  readonly #targets: Targets;
  readonly #faults: readonly Fault[];
  readonly #moments = new Map<Fault['at'], number>();
  #pending = 0;

  constructor(targets: Targets, faults: readonly Fault[]) {
    this.#targets = targets;
    this.#faults = faults;
  }

  /** No fault whose moment has come is still to strike. */
  get isCalm(): boolean {
    return this.#pending === 0;
  }

  reach(at: Fault['at'], member: Member): void {
    const passed = this.#moments.get(at) ?? 0;
    this.#moments.set(at, passed + 1);
    const due = this.#faults.filter((fault) => fault.at === at && fault.skip === passed);
    for (const fault of due) void this.#strike(fault, member);
  }

  async #strike({ kind, choice, delayMs }: Fault, present: Member): Promise<void> {
    const { server, members } = this.#targets;
    const member = (choice < 500 ? members[choice % members.length] : null) ?? present;
    const forMs = durationsMs[choice % durationsMs.length] ?? 0;
    this.#pending += 1;
    await server.world.sleep(delayMs);
    server.world.note('fault', `${kind} (${member.member}, ${forMs / 1000} s)`);
    server.world.reached.add(`fault ${kind}`);
    this.#targets.operator.answers.mayRefuse = true;
    await strikes[kind]({ ...this.#targets, member, choice, forMs });
    this.#pending -= 1;
  }
}
