/** Carries out the faults of a plan, each at its moment. */
import { handOver } from '../temporal/hand-over.ts';
import type { Server } from '../temporal/server.ts';
import type { Agents } from './agents.ts';
import type { ControlPlane } from './control-plane.ts';
import type { Freezing } from './freezing.ts';
import type { Holding } from './holding.ts';
import type { Model } from './model.ts';
import type { Operator } from './operator.ts';
import type { Fault, FaultKind } from './plan.ts';
import type { RaftGroup, RaftNode } from './raft-group.ts';

export interface Targets {
  /** The workflow of the whole rollout. */
  readonly rootId: string;
  readonly server: Server;
  readonly agents: Agents;
  readonly control: ControlPlane;
  readonly groups: ReadonlyMap<string, RaftGroup>;
  readonly model: Model;
  readonly operator: Operator;
  readonly holding: Holding;
  readonly freezing: Freezing;
  readonly afterFault: () => void;
}

interface Strike extends Targets {
  readonly node: RaftNode;
  readonly choice: number;
  /** When a fault that lasts for a while ends. */
  readonly untilMs: number;
}

const hookNames = ['stop', 'repoint', 'start', 'start', 'probe'];

const durationsMs = [8_000, 20_000, 45_000, 100_000, 200_000, 400_000, 800_000];

const strikes: Readonly<Record<FaultKind, (strike: Strike) => unknown>> = {
  'hook fails for a while': ({ agents, node, choice, untilMs }) =>
    agents.brokenUntilMs.set(`${hookNames[choice % hookNames.length]} ${node.name}`, untilMs),
  'disk fails for a while': ({ agents, node, untilMs }) =>
    agents.brokenUntilMs.set(`disk ${node.name}`, untilMs),
  'agent is down for a while': ({ agents, model, node, untilMs }) => {
    model.agentIsDown();
    agents.brokenUntilMs.set(`agent ${node.host}`, untilMs);
  },
  'store is down for a while': ({ control, untilMs }) => (control.storeDownUntilMs = untilMs),
  'answers are lost for a while': ({ control, untilMs }) => (control.losesAnswersUntilMs = untilMs),
  'histories are long for a while': async ({ server, untilMs }) => {
    const { world } = server;
    const endMs = Math.min(untilMs, world.nowMs + 100_000);
    while (world.nowMs < endMs) {
      for (const id of server.runningIds()) if (world.oneIn(3)) server.suggestContinueAsNew(id);
      await world.sleep(world.between(1, 4_000));
    }
  },
  'node is down for a while': ({ groups, node, choice, untilMs }) => {
    (groups.get(node.cluster)?.nodes[choice % 3] ?? node).downUntilMs = untilMs;
  },
  'leader changes': ({ groups, node }) => groups.get(node.cluster)?.elect(),
  'migration is terminated': (strike) => terminate(strike, `replica/${strike.node.name}`),
  'lock is terminated': (strike) => terminate(strike, `group/${strike.node.cluster}`),
  'cluster is terminated': (strike) => terminate(strike, `cluster/${strike.node.cluster}`),
  'fleet is terminated': (strike) => terminate(strike, strike.rootId),
  'fleet and cluster are terminated': (strike) => {
    terminate(strike, strike.rootId);
    terminate(strike, `cluster/${strike.node.cluster}`);
  },
  'Temporal is lost': loseTemporal,
  'the control plane is upgraded': async ({ server, model, choice }) => {
    if (choice % 2 === 0) for (const id of server.runningIds()) server.suggestContinueAsNew(id);
    await server.world.sleep(choice % 2 === 0 ? server.world.between(1, 20_000) : 0);
    await handOver(server, (workflowId) => model.handedOver(workflowId));
  },
  'operator pauses, and Temporal is lost': async (strike) => {
    await hold(strike);
    loseTemporal(strike);
  },
  'operator pauses, and the run is terminated': async (strike) =>
    terminate(strike, await hold(strike)),
  'operator holds during an outage': holdDuringOutage,
  'operator freezes': ({ freezing, node }) => freezing.atRandom(node.cluster),
  'operator freezes during an outage': (strike) => {
    beginOutage(strike);
    return strike.freezing.atRandom(strike.node.cluster);
  },
  'operator steers the member': ({ operator, node: { cluster }, choice }) =>
    operator.doAnything(`replica/${cluster}/n${1 + (choice % 3)}`, { cluster, member: null }),
  'operator steers the cluster': ({ operator, node: { cluster }, choice }) =>
    operator.doAnything(`cluster/${cluster}`, { cluster, member: `n${1 + (choice % 3)}` }),
  'operator steers the fleet': ({ operator, rootId, node: { cluster } }) =>
    operator.doAnything(rootId, { cluster, member: null }),
  'operator rolls back': ({ operator, rootId }) => operator.request(rootId, 'rollback'),
  'operator cancels a rollback': ({ operator, node }) =>
    operator.request(`replica/${node.name}`, 'rollback --cancel'),
  'operator stops the fleet': async ({ operator, rootId, model, control, server }) => {
    const { lifts } = model.promises;
    // A resume may be sent before the stop is answered.
    if (!(await operator.request(rootId, 'stop')) || model.promises.lifts !== lifts) return;
    await model.stopped(() => server.world.nowMs > control.losesAnswersUntilMs);
  },
};

/** Pauses or stops a rollout, and lets some time pass. @returns its workflow's id */
async function hold({ operator, rootId, node, choice, server }: Strike): Promise<string> {
  const workflowId = choice % 3 === 0 ? `cluster/${node.cluster}` : rootId;
  const isStop = workflowId.startsWith('fleet/') && choice % 2 === 0;
  await operator.request(workflowId, isStop ? 'stop' : 'pause');
  await server.world.sleep(server.world.pick([0, 1_000, 40_000]));
  return workflowId;
}

const outages: Readonly<Record<string, (strike: Strike) => unknown>> = {
  'the control worker is down': stopWorker,
  'Temporal is down': (strike) => {
    stopWorker(strike);
    strike.holding.temporalDownUntilMs = strike.untilMs;
  },
  'Temporal is lost': loseTemporal,
  'the rollout is terminated': (strike) => terminate(strike, strike.rootId),
  'every workflow of the member is terminated': terminateAll,
  'those are terminated, and its agent is down': (strike) => {
    terminateAll(strike);
    return strikes['agent is down for a while'](strike);
  },
  'those are terminated, and the store is down': (strike) => {
    terminateAll(strike);
    return strikes['store is down for a while'](strike);
  },
};

function terminateAll(strike: Strike): void {
  const { rootId, node } = strike;
  for (const id of new Set([rootId, `cluster/${node.cluster}`, `replica/${node.name}`]))
    terminate(strike, id);
}

/** Stops the control worker. Afterwards, the workflows get their first tasks at different times. */
function stopWorker({ server, control, model, untilMs, choice }: Strike): void {
  server.workerDownUntilMs = Math.max(server.workerDownUntilMs, untilMs);
  server.wakesAfterMs = (workflowId) => (workflowId.startsWith('fleet/') ? choice % 5 : 0) * 5_000;
  control.model.noteOutage(untilMs);
  model.workerIsDown();
  model.downtimes.workerBackMs = server.workerDownUntilMs;
}

function beginOutage(strike: Strike): void {
  const [name, outage] = strike.server.world.pick(Object.entries(outages));
  strike.server.world.note('fault', name);
  outage(strike);
}

async function holdDuringOutage(strike: Strike): Promise<void> {
  const { server, operator, holding, model, rootId, node } = strike;
  const { world } = server;
  const [name, outage] = world.pick(Object.entries(outages));
  const workflowId = world.pick([
    rootId,
    rootId,
    `cluster/${node.cluster}`,
    `replica/${node.name}`,
  ]);
  const kind = workflowId.startsWith('fleet/') && world.oneIn(2) ? 'stopped' : 'paused';
  world.note('fault', name);
  outage(strike);
  await world.sleep(world.pick([1, 5_000, 40_000]));
  const action = kind === 'stopped' ? 'stop' : 'pause';
  const { lifts } = model.promises;
  model.requested(workflowId, action);
  operator.onRequest(workflowId, action);
  holding.deliversLateUpdates = world.oneIn(2);
  const answer = await holding.hold(workflowId, { kind });
  world.note('operator', `${workflowId}: ${action}: ${answer}`);
  const isMember = workflowId.startsWith('replica/');
  if (model.promises.lifts === lifts)
    model.promises.answered(workflowId, answer, isMember ? node : null);
}

function loseTemporal({ server, model }: Targets): void {
  for (const workflowId of server.runningIds()) model.terminated(workflowId);
  server.loseAll();
}

function terminate({ server, model }: Targets, workflowId: string): void {
  model.terminated(workflowId);
  server.terminate(workflowId);
}

export class Faults {
  /** Until then the operator leaves an emergency stop in force. */
  holdUntilMs = 0;
  /** When a workflow was first terminated or lost. */
  interruptedMs: number | null = null;
  readonly #targets: Targets;
  readonly #faults: readonly Fault[];
  readonly #moments = new Map<Fault['at'], number>();

  constructor(targets: Targets, faults: readonly Fault[]) {
    this.#targets = targets;
    this.#faults = faults;
  }

  reach(at: Fault['at'], node: RaftNode): void {
    const passed = this.#moments.get(at) ?? 0;
    this.#moments.set(at, passed + 1);
    for (const fault of this.#faults) {
      if (fault.at !== at || fault.skip !== passed) continue;
      this.#targets.server.world.after(fault.delayMs, () => void this.#strike(fault, node));
    }
  }

  #strike({ kind, choice }: Fault, node: RaftNode): unknown {
    const { world, hasWorker } = this.#targets.server;
    // Without a worker, only a hold or a freeze gets through.
    if (!hasWorker && kind.startsWith('operator') && kind !== 'operator freezes') return null;
    const forMs = durationsMs[choice % durationsMs.length] ?? 0;
    const untilMs = world.nowMs + forMs;
    const lasts = kind.endsWith('while') ? `, ${forMs / 1000} s` : '';
    world.note('fault', `${kind} (${node.name}${lasts})`);
    world.reached.add(`fault ${kind}`);
    if (/terminated|Temporal/.test(kind)) this.interruptedMs ??= world.nowMs;
    if (/fails|is down|steers the member|cancels|outage/.test(kind) && !kind.startsWith('store'))
      this.#targets.operator.answers.mayRefuse = true;
    if (kind.includes('fails')) this.#targets.model.broken();
    if (kind === 'operator stops the fleet') this.holdUntilMs = untilMs + 60_000;
    if (/^operator (pauses|holds)/.test(kind)) this.holdUntilMs = untilMs + 400_000;
    this.#targets.afterFault();
    return strikes[kind]({ ...this.#targets, node, choice, untilMs });
  }
}
