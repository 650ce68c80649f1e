/** What happens to one cluster: its program, how it is migrated, and the faults. Plain JSON. */
import type { Plan as RolloutPlan } from '../rollout/plan.ts';
import { World } from '../world.ts';
import { siteTraits, type SiteTrait } from './site.ts';

/** `faults.ts` says what each does. The number is its weight in a random plan. */
const weights = {
  'member dies': 4,
  'members die together': 3,
  'members die on their targets': 4,
  'probe fails': 5,
  'log is damaged': 4,
  'machine is reverted': 4,
  'member votes but does not answer': 2,
  'target cannot be configured': 3,
  'seal is unavailable': 3,
  'agent is down': 3,
  'leader changes': 1,
  'migration is terminated': 1,
  'rollout is terminated': 1,
  'backup file is left': 4,
  'operator writes peers.json': 3,
  'operator reverts by hand': 3,
  'operator rolls back the member': 4,
  'operator rolls back everything': 3,
  'operator cancels a rollback': 1,
  'operator finalizes': 2,
  'operator finalizes unhealthy nodes': 2,
  'operator pauses': 2,
  'operator freezes': 0,
} as const;

export type FaultKind = keyof typeof weights;

export interface Fault {
  readonly kind: FaultKind;
  /** What it waits for. It concerns the member of that moment, or the one that `choice` names. */
  readonly at: 'step' | 'stop' | 'soak' | 'rollback step' | 'finalize';
  /** So many such moments pass first. */
  readonly skip: number;
  readonly delayMs: number;
  /** Chooses the member, the variant and the duration. */
  readonly choice: number;
}

export interface Plan {
  readonly seed: number;
  /** Vault restarts sealed. The probes of the others need a leader. */
  readonly program: 'vault' | 'consul' | 'other';
  readonly voters: number;
  /** The first so many members are in a storage host. */
  readonly live: number;
  /** One rollout, or a migration of each member by itself. */
  readonly by: 'rollout' | 'single migrations';
  readonly change: 'to wal' | 'compaction' | 'upgrade';
  readonly copyMs: number;
  /** How long the operator takes to unseal a server, or to follow a remedy. */
  readonly reactionMs: number;
  /** Single migrations take from it what applies to them. */
  readonly policy: RolloutPlan['policy'];
  readonly faults: readonly Fault[];
  /** Of every server that is not live. */
  readonly site?: readonly SiteTrait[];
}

const kinds = Object.keys(weights) as FaultKind[];
const weighted = kinds.flatMap((kind) => Array.from({ length: weights[kind] }, () => kind));

const anyMoment: readonly Fault['at'][] = ['soak', 'soak', 'soak', 'stop', 'step', 'rollback step'];

/** The faults that would have no effect at most moments. */
const momentsOf: Partial<Record<FaultKind, readonly Fault['at'][]>> = {
  'target cannot be configured': ['stop'],
  'seal is unavailable': ['stop'],
  'log is damaged': ['soak'],
  'machine is reverted': ['soak'],
  'operator cancels a rollback': ['rollback step'],
  'operator reverts by hand': ['soak', 'soak', 'finalize'],
};

/** What enough seeds should reach. */
export const reachable = [
  ...kinds.map((kind) => `fault ${kind}`),
  ...['approval', 'health', 'window', 'frozen'].map((kind) => `cluster waits: ${kind}`),
  ...['finalized', 'rolled-back'].map((outcome) => `outcome ${outcome}`),
  ...siteTraits.map((trait) => `site: ${trait}`),
  'a server is unsealed',
  'a server stays down on request',
  'storage is adopted',
  'a log is damaged',
  'a machine goes back in time',
  'the quorum is lost',
];

/** The first two end while members are being copied. */
const windows = [
  { from: '00:00', to: '00:01' },
  { from: '00:06', to: '00:08' },
  { from: '00:15', to: '23:00' },
];

export function planOf(seed: number): Plan {
  const world = new World(~seed);
  const program = world.pick(['vault', 'vault', 'consul', 'consul', 'other'] as const);
  const by = world.pick(['rollout', 'single migrations'] as const);
  const voters = world.pick([3, 3, 3, 3, 3, 3, 3, 3, 5, ...(by === 'rollout' ? [] : [1, 2])]);
  const live = program === 'other' ? world.between(1, Math.min(3, voters)) : 0;
  const isUpgrade = live === 0 && world.oneIn(6);
  const faults: Fault[] = [];
  for (let left = world.between(1, 6); left > 0; left -= 1) {
    const fault = faultOf(world, voters, faults.at(-1));
    faults.push(fault);
    if (fault.kind === 'log is damaged' && world.oneIn(2))
      faults.push({
        ...fault,
        kind: 'operator finalizes unhealthy nodes',
        delayMs: fault.delayMs + 10_000,
      });
    // A file does no harm until something reads its directory.
    if (fault.kind !== 'backup file is left' || fault.at !== 'soak') continue;
    const kind = world.pick(['operator rolls back the member', 'probe fails'] as const);
    faults.push({ ...fault, kind, delayMs: fault.delayMs + 20_000 });
  }
  const plan: Plan = {
    seed,
    program,
    voters,
    live,
    by,
    change: isUpgrade ? 'upgrade' : world.pick(['to wal', 'to wal', 'compaction'] as const),
    copyMs: world.pick([0, 15_000, 70_000]),
    reactionMs: world.pick([5_000, 60_000, 240_000]),
    policy: policyOf(world),
    faults,
    site: siteTraits.filter(() => world.oneIn(4)),
  };
  const whole: Plan = voters <= 2 && world.oneIn(2) ? { ...plan, by: 'rollout' } : plan;
  if (!world.oneIn(3)) return whole;
  const skip = world.random.below(6 * voters);
  const freeze = { kind: 'operator freezes', at: 'step', skip, delayMs: 0, choice: 0 } as const;
  return { ...whole, faults: [...faults, freeze] };
}

/** Most outages need two faults at about the same time. */
function faultOf(world: World, voters: number, previous: Fault | undefined): Fault {
  const kind = world.pick(weighted);
  const choice = world.random.below(1000);
  const delayMs = world.pick([0, world.between(1, 5_000), world.between(1, 100_000)]);
  if (previous !== undefined && world.oneIn(3)) {
    return { ...previous, kind, choice, delayMs: previous.delayMs + delayMs };
  }
  const at = world.pick(momentsOf[kind] ?? anyMoment);
  const count = at === 'step' ? 12 * voters : at === 'rollback step' ? 8 : voters;
  return { kind, at, skip: world.random.below(count), delayMs, choice };
}

function policyOf(world: World): Plan['policy'] {
  return {
    ...(world.oneIn(3) && { windows }),
    ...(world.oneIn(2) && { atWindowEnd: world.pick(['hold', 'detach'] as const) }),
    soakSeconds: world.pick([30, 300, 300]),
    approval: world.pick(['none', 'none', 'per-cluster'] as const),
    finalize: world.pick(['manual', 'per-cluster'] as const),
    onFailure: world.pick(['hold', 'hold', 'rollback-replica', 'rollback-cluster'] as const),
    replica: {
      probeEverySeconds: world.pick([30, 60, null]),
      probeFailures: world.pick([1, 2]),
      deleteSource: world.oneIn(2),
    },
  };
}

/** The plans that have one fault less, or one setting at its default. */
export function smallerPlans(plan: Plan): Plan[] {
  const fewer = plan.faults.map((_, i) => ({ ...plan, faults: plan.faults.toSpliced(i, 1) }));
  const plainer = (['windows', 'approval', 'onFailure'] as const)
    .filter((name) => name in plan.policy)
    .map((name) => {
      const { [name]: _, ...policy } = plan.policy;
      return { ...plan, policy };
    });
  const { site = [] } = plan;
  const simpler = site.map((_, i) => ({ ...plan, site: site.toSpliced(i, 1) }));
  return [...fewer, ...simpler, ...plainer, ...(plan.copyMs > 0 ? [{ ...plan, copyMs: 0 }] : [])];
}
