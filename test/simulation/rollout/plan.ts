/** What happens to one rollout: its size, its policy, and the faults that strike. Plain JSON. */
import type { z } from 'zod';

import type { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import { World } from '../world.ts';

export type Scope = 'cluster' | 'fleet';

/** The weights of each fault, for a cluster and for a fleet. `faults.ts` implements the faults. */
const weights = {
  'hook fails for a while': [5, 7],
  'disk fails for a while': [4, 7],
  'agent is down for a while': [2, 1],
  'store is down for a while': [2, 2],
  'answers are lost for a while': [1, 2],
  'histories are long for a while': [4, 4],
  'node is down for a while': [2, 1],
  'leader changes': [1, 1],
  'migration is terminated': [4, 2],
  'lock is terminated': [2, 1],
  'cluster is terminated': [3, 2],
  'fleet is terminated': [0, 2],
  'fleet and cluster are terminated': [0, 0],
  'Temporal is lost': [3, 3],
  'the control plane is upgraded': [0, 0],
  'operator pauses, and Temporal is lost': [2, 2],
  'operator pauses, and the run is terminated': [2, 2],
  'operator holds during an outage': [0, 0],
  'operator freezes': [0, 0],
  'operator freezes during an outage': [0, 0],
  'operator steers the member': [4, 1],
  'operator steers the cluster': [6, 1],
  'operator steers the fleet': [0, 5],
  'operator rolls back': [5, 5],
  'operator cancels a rollback': [2, 1],
  'operator stops the fleet': [0, 5],
} as const;

export type FaultKind = keyof typeof weights;

export interface Fault {
  readonly kind: FaultKind;
  /** The event that triggers the fault: the start of a migration or a step, or a step's failure. */
  readonly at: 'start' | 'step' | 'rollback step' | 'finalize' | 'failure';
  /** How many such events pass first. The fault hits the member of the next one. */
  readonly skip: number;
  readonly delayMs: number;
  /** Chooses the hook, the action or the duration. */
  readonly choice: number;
}

export interface Plan {
  /** The seed for every choice that the plan leaves open. */
  readonly seed: number;
  readonly scope: Scope;
  readonly clusters: number;
  /** Each cluster has three members, on consecutive machines. */
  readonly machines: number;
  /** One in so many messages takes seconds. */
  readonly slowOneIn: number;
  /** One in so many keep-alives does not reach its agent, but never three in a row. */
  readonly losesKeepAliveOneIn?: number;
  /** How many step-downs in each group end with the same leader. */
  readonly futileStepDowns?: number;
  /** The operator has no files, and continues an interrupted run by `resume` alone. */
  readonly resumes?: boolean;
  /** The status is judged after each fault. */
  readonly readsStatus?: boolean;
  /** Two people steer the rollout. Each knows only what the statuses say. */
  readonly hasColleague?: boolean;
  /** Somebody first starts an interrupted cluster again with another policy. */
  readonly changesPolicy?: boolean;
  /** The operator does not look for this long after the first interruption. */
  readonly awayMs?: number;
  readonly policy: z.input<typeof rolloutPolicySchema>;
  readonly faults: readonly Fault[];
}

/** The first two windows end while members are migrating. */
const windows = [
  { from: '00:00', to: '00:01' },
  { from: '00:06', to: '00:08' },
  { from: '00:15', to: '23:00' },
];

/** An interrupted rollout misses the first window, and an absent operator misses the second too. */
const nightWindows = [
  { from: '00:00', to: '00:02' },
  { from: '00:30', to: '01:30' },
  { from: '02:15', to: '23:00' },
];

const interruptions: readonly FaultKind[] = [
  'Temporal is lost',
  'Temporal is lost',
  'cluster is terminated',
  'fleet and cluster are terminated',
];

const waits = {
  cluster: ['approval', 'failed', 'finalize', 'health', 'host-unreachable', 'member', 'paused'],
  fleet: ['budget', 'failed', 'finalize', 'host-unreachable', 'paused', 'wave-approval'],
};

function kindsIn(scope: Scope): FaultKind[] {
  return (Object.keys(weights) as FaultKind[]).flatMap((kind) =>
    Array.from({ length: weights[kind][scope === 'cluster' ? 0 : 1] }, () => kind),
  );
}

export function reachableIn(scope: Scope): string[] {
  return [
    ...new Set(kindsIn(scope).map((kind) => `fault ${kind}`)),
    ...[...waits[scope], 'soak', 'stopped', 'window', 'frozen'].map(
      (kind) => `${scope} waits: ${kind}`,
    ),
    ...['finalized', 'partly', 'rolled-back'].map((outcome) => `outcome ${outcome}`),
    scope === 'fleet' ? 'cluster waits: slot' : 'replica waits: lease',
    'continue-as-new',
    ...['migrateReplica', 'migrateCluster', 'groupLease'].map((type) => `${type} is handed over`),
    'resumed by name',
    'comes back held',
    ...['in effect', 'hold.kept', 'hold.not-on-machine'].map(
      (one) => `a hold in an outage: ${one}`,
    ),
    'a server is repaired while it is held',
    ...(scope === 'cluster' ? ['another policy is refused'] : ['rescued by its agent']),
  ];
}

export function planOf(seed: number, scope: Scope): Plan {
  const world = new World(~seed);
  const clusters = scope === 'cluster' ? 1 : world.pick([2, 3, 3]);
  const kinds = kindsIn(scope);
  const policy = policyOf(world, scope);
  const steps = policy.shape === 'binary' ? 12 : 30;
  const faults: Fault[] = [];
  // A fleet's limits are at stake when clusters that have failed are tried again.
  for (let left = scope === 'fleet' ? world.pick([0, 1, 2, 2]) : 0; left > 0; left -= 1) {
    const kind = world.pick(['hook fails for a while', 'disk fails for a while'] as const);
    faults.push(faultOf(world, { kind, steps, before: [] }));
  }
  for (let left = world.between(1, 6); left > 0; left -= 1) {
    faults.push(
      faultOf(world, { kind: world.pick(kinds), steps: steps * clusters, before: faults }),
    );
  }
  const machines = world.pick([3, 4, 9]);
  const slowOneIn = world.pick([2, 5, 50]);
  const futileStepDowns = world.pick([0, 0, 0, 1, 3, 5]);
  const [resumes, changesPolicy] = [world.oneIn(2), scope === 'cluster' && world.oneIn(3)];
  const operator = { resumes, changesPolicy, readsStatus: true, hasColleague: seed % 3 > 0 };
  const plan = {
    seed,
    scope,
    clusters,
    machines,
    slowOneIn,
    futileStepDowns,
    ...(seed % 2 === 0 && { losesKeepAliveOneIn: 2 }),
    ...operator,
    policy,
    faults,
  };
  const whole = scope === 'fleet' && world.oneIn(3) ? atNight(world, plan) : plan;
  const sometimes = (oneIn: number, kind: FaultKind): Fault[] =>
    world.oneIn(oneIn) ? [faultOf(world, { kind, steps, before: [] })] : [];
  const held = [
    ...sometimes(3, 'operator holds during an outage'),
    ...sometimes(4, 'operator freezes'),
    ...sometimes(8, 'operator freezes during an outage'),
    ...sometimes(3, 'the control plane is upgraded'),
  ];
  return { ...whole, faults: [...whole.faults, ...held] };
}

/** Adds an early interruption, with windows or a deadline, and often with nobody there. */
function atNight(world: World, plan: Plan): Plan {
  const [kind, skip] = [world.pick(interruptions), world.random.below(16)];
  const policy = {
    ...plan.policy,
    shape: world.pick(['storage', 'storage', 'binary'] as const),
    windows: world.oneIn(3) ? [] : nightWindows,
    atWindowEnd: world.pick(['restart', 'restart', 'detach'] as const),
    deadlineSeconds: world.pick([null, null, 120, 3_600]),
    // Hours of probes would take most of the run's time.
    replica: { probeEverySeconds: null },
  };
  const faults = [...plan.faults, { kind, at: 'step', skip, delayMs: 0, choice: 0 } as const];
  return { ...plan, policy, faults, awayMs: world.pick([3, 120, 120, 180]) * 60_000 };
}

/** Most races need a failure or a rollback, so later faults tend to wait for those. */
function faultOf(
  world: World,
  { kind, steps, before }: { kind: FaultKind; steps: number; before: readonly Fault[] },
): Fault {
  const moments: Fault['at'][] = ['step', 'step', 'step', 'step', 'start', 'start', 'finalize'];
  const follow = (at: Fault['at']) => moments.push(...moments.map(() => at));
  if (before.some((one) => one.kind.includes('fails'))) follow('failure');
  if (before.some((one) => one.kind === 'operator rolls back')) follow('rollback step');
  const at = kind === 'operator cancels a rollback' ? 'rollback step' : world.pick(moments);
  const most = { step: steps, start: 3, finalize: 3, failure: 3 };
  const skip = world.random.below(at === 'rollback step' ? 10 : most[at]);
  const delayMs = world.pick([0, 0, world.between(1, 3_000), world.between(1, 30_000)]);
  return { kind, at, skip, delayMs, choice: world.random.below(1000) };
}

function policyOf(world: World, scope: Scope): Plan['policy'] {
  // An upgrade has a third of the steps, so it tries a fleet's rules in less time.
  const isUpgrade = scope === 'fleet' ? !world.oneIn(3) : world.oneIn(6);
  return {
    shape: isUpgrade ? 'binary' : world.pick(['staged', 'storage', 'storage'] as const),
    target: 'memory://new-{cluster}-{member}',
    waves: world.oneIn(3) ? [{ clusters: 1 }, { clusters: '100%' }] : [{ clusters: '100%' }],
    concurrency: { clusters: world.pick([1, 1, 2]), perMachine: world.pick([1, 2]) },
    failureBudget: world.pick([0, 1, 3, 3]),
    windows: world.oneIn(5) ? windows : [],
    atWindowEnd: world.pick(['hold', 'detach'] as const),
    soakSeconds: 120,
    approval: world.pick(['none', 'none', 'per-cluster', 'per-wave'] as const),
    finalize: world.pick(['manual', 'manual', 'per-cluster', 'per-wave'] as const),
    onFailure: world.pick(['hold', 'hold', 'rollback-replica', 'rollback-cluster'] as const),
    deadlineSeconds: world.oneIn(12) ? world.between(30, 300) : null,
    replica: { probeEverySeconds: world.oneIn(4) ? 60 : null, probeFailures: 1 },
  };
}

/** The plans that have one fault less, or one setting of the policy at its default. */
export function smallerPlans(plan: Plan): Plan[] {
  const optional = ['shape', 'windows', 'approval', 'onFailure', 'deadlineSeconds'] as const;
  const plainer = optional
    .filter((name) => name in plan.policy)
    .map((name) => {
      const { [name]: _, ...policy } = plan.policy;
      return { ...plan, policy };
    });
  const fewer = plan.faults.map((_, i) => ({ ...plan, faults: plan.faults.toSpliced(i, 1) }));
  return [...fewer, ...plainer];
}
