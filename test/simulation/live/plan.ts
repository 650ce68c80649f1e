/** What happens to one live migration: its settings, and faults that strike at its steps. */
import { stepsFrom, type Phase } from '../../../core/phases.ts';
import type { HostConfig } from '../../../schemas/host-config.ts';
import type { Fault, Plan } from '../replica/plan.ts';
import { World } from '../world.ts';

/** `faults.ts` says what each does. The number is its weight in a random plan. */
const weights = {
  'host is killed': 5,
  'agent is killed': 3,
  'power is lost': 5,
  'process stalls': 3,
  'answer is lost': 2,
  'workflow is terminated': 2,
  'workflow is cancelled': 1,
  'probe fails': 1,
  'node restarts': 2,
  'disk is unmounted for a while': 3,
  'disk is wiped': 3,
  'disk is restored': 4,
  // A plan gets this one after all others.
  'disk is restored, and a node writes to the source': 0,
  'disk loses a file': 5,
  'disk is full for a while': 3,
  'disk is read-only for a while': 3,
  'operator does something': 4,
  'operator rolls back': 2,
} as const;

export type LiveFaultKind = keyof typeof weights;

export interface LiveFault extends Omit<Fault, 'kind'> {
  readonly kind: LiveFaultKind;
}

const schemes = ['local', 'boltdb', 'wal'] as const;

export type FamilyPair = Readonly<Record<'source' | 'target', (typeof schemes)[number]>>;

export interface LivePlan extends Omit<Plan, 'faults' | 'inMemory'> {
  readonly host: Partial<HostConfig>;
  /** The families of a hashicorp/raft node. If absent, a braft node has `local` on both sides. */
  readonly hashicorp?: FamilyPair;
  readonly faults: readonly LiveFault[];
}

const kinds = Object.keys(weights) as LiveFaultKind[];
const weighted = kinds.flatMap((kind) => Array.from({ length: weights[kind] }, () => kind));
const forward = [...stepsFrom('mirror', 'live'), 'soak-validate'] as const;
const back = stepsFrom('rollback-validate', 'live');

/** What enough seeds should reach. */
export const reachable = [
  ...[...forward, ...back].map((phase) => `phase ${phase}`),
  ...kinds.map((kind) => `fault ${kind}`),
  ...['mirror', 'primary'].map((side) => `request promote ${side}`),
  ...['finalized', 'rolled-back'].map((outcome) => `outcome ${outcome}`),
  ...schemes.flatMap((source) => schemes.map((target) => `${source} to ${target}`)),
  'a write to a restored source',
  'hand-back',
  'hand-back interrupted',
];

export function planOf(seed: number): LivePlan {
  const world = new World(~seed);
  const fault = (kind: LiveFaultKind, phases: readonly Phase[]): LiveFault => ({
    kind,
    at: world.pick(phases),
    skip: world.oneIn(8) ? 1 : 0,
    disk: world.pick(['old', 'new'] as const),
    choice: world.random.below(1000),
  });
  const rollsBack = world.oneIn(2);
  const faults = Array.from({ length: world.between(0, 5) }, () => {
    const kind = world.pick(weighted);
    // Until the first step has marked the disks, nothing identifies them (CUT-13).
    const early = kind.startsWith('disk is unmounted') ? forward.slice(1) : forward;
    return fault(kind, rollsBack && world.oneIn(2) ? back : early);
  });
  if (rollsBack) faults.push(fault('operator rolls back', world.oneIn(3) ? forward : ['soak']));
  const policy = {
    approval: world.pick(['none', 'manual'] as const),
    deleteSource: world.oneIn(2),
    finalize: world.pick(['auto', 'manual'] as const),
    probeEverySeconds: 20,
    soakSeconds: 60,
    validateEverySeconds: world.pick([null, 35]),
  };
  const host = { onMirrorFailure: world.oneIn(4) ? 'fail' : 'detach' } as const;
  const hashicorp = { source: world.pick(schemes), target: world.pick(schemes) };
  const plan = { seed, policy, host, faults, ...(!world.oneIn(3) && { hashicorp }) };
  if (!world.oneIn(6)) return plan;
  const revival = fault('disk is restored, and a node writes to the source', ['soak']);
  return { ...plan, faults: [{ ...revival, disk: 'old' }, ...faults] };
}

export function smallerPlans(plan: LivePlan): LivePlan[] {
  return plan.faults.map((fault) => ({
    ...plan,
    faults: plan.faults.filter((other) => other !== fault),
  }));
}
