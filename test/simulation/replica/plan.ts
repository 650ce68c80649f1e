/** What happens to one migration: its policy, and faults that strike at its steps. Plain JSON. */
import type { Side } from '../../../core/migration/losses.ts';
import { phaseNames, stepsFrom, type Phase } from '../../../core/phases.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import { World } from '../world.ts';

/** `faults.ts` says what each does. The number is its weight in a random plan. */
const weights = {
  'agent is killed': 4,
  'power is lost': 4,
  'attempt is late': 3,
  'answer is lost': 2,
  'workflow is terminated': 2,
  'workflow is cancelled': 1,
  'history is long': 1,
  'hook fails': 2,
  'hook hangs': 1,
  'supervisor restarts the node': 3,
  'disk is unmounted for a while': 4,
  'disk is wiped': 4,
  'disk is restored': 4,
  // A plan gets this one after all others.
  'disk is restored, and the node runs on its source': 0,
  'disk loses a file': 5,
  'disk is full for a while': 2,
  'disk is read-only for a while': 2,
  'state directory is restored': 3,
  'machine is reverted': 6,
  'machine is cloned': 1,
  'operator does something': 4,
  'operator rolls back': 2,
  'operator cancels the rollback': 2,
} as const;

export type FaultKind = keyof typeof weights;

export const faultKinds = Object.keys(weights) as FaultKind[];

export interface Fault {
  readonly kind: FaultKind;
  /** It strikes when an attempt of this phase begins, or at a probe of the soak. */
  readonly at: Phase;
  /** So many such moments pass first. */
  readonly skip: number;
  /** For the kinds that concern a disk. */
  readonly disk: 'old' | 'new';
  /** Chooses the operation, the file, the backup or the duration. */
  readonly choice: number;
}

const inPlaceKinds = ['compaction', 'to one directory', 'from one directory'] as const;

export type InPlace = (typeof inPlaceKinds)[number];

export interface Plan {
  /** Of everything that the plan leaves open. */
  readonly seed: number;
  readonly policy: Partial<MigrationInput['policy']>;
  readonly faults: readonly Fault[];
  readonly hasSafeguards?: boolean;
  /** This side is of the `memory` family; absent: both are `local`. */
  readonly inMemory?: Side;
  /** Source and target name the same directory, on the disk `old`. */
  readonly inPlace?: InPlace;
}

const kindsOfOlderRecord: readonly FaultKind[] = [
  'state directory is restored',
  'machine is reverted',
];

const forward = [...stepsFrom('stop', 'stopped'), 'soak', 'soak'] as const;
const copyBack = stepsFrom('copy', 'stopped').slice(0, -2);
const cancelled = ['forward-digest', 'forward-restore'] as const;
const back = [...stepsFrom('rollback-stop', 'stopped'), ...cancelled];

/** The phases of a stopped migration. */
export const stoppedPhases = phaseNames.filter((one) => [...forward, ...back].includes(one));

export function planOf(seed: number): Plan {
  const world = new World(~seed);
  const kinds = faultKinds.flatMap((kind) => Array.from({ length: weights[kind] }, () => kind));
  const fault = (kind: FaultKind, phases: readonly Phase[], skip = 0): Fault => {
    const [at, disk] = [world.pick(phases), world.pick(['old', 'new'] as const)];
    return { kind, at, skip, disk, choice: world.random.below(1000) };
  };
  const rollsBack = !world.oneIn(3);
  const faults = Array.from({ length: world.between(0, 5) }, () => {
    const kind = world.pick(kinds);
    // Until the first step has marked the disks, nothing identifies them (CUT-13).
    const early = kind.startsWith('disk') ? forward.slice(1) : forward;
    if (kind === 'disk loses a file' && !rollsBack && world.oneIn(2))
      return fault(kind, ['soak', 'finalize']);
    if (!rollsBack || world.oneIn(3)) return fault(kind, early);
    return world.oneIn(3) ? fault(kind, copyBack, 1) : fault(kind, back);
  });
  if (rollsBack) faults.push(fault('operator rolls back', world.oneIn(3) ? forward : ['soak']));
  if (rollsBack && world.oneIn(8)) {
    const [phases, skip] = world.oneIn(3) ? [back, 0] : [copyBack, 1];
    faults.push(fault('operator cancels the rollback', phases, skip));
  }
  const policy = {
    approval: world.pick(['none', 'manual'] as const),
    finalize: world.pick(['auto', 'manual'] as const),
    soakSeconds: 150,
    deleteSource: world.oneIn(2),
  };
  const plan = { seed, policy, hasSafeguards: seed % 2 === 1, faults: withinLimits(faults) };
  if (!world.oneIn(5)) {
    if (!world.oneIn(3)) {
      if (!world.oneIn(3)) return plan;
      const phases: readonly Phase[] = world.oneIn(3) ? ['start', 'probe', ...back] : ['soak'];
      const revival = fault('disk is restored, and the node runs on its source', phases);
      return { ...plan, faults: withinLimits([{ ...revival, disk: 'old' }, ...faults]) };
    }
    const onOneDisk = plan.faults.map((one) => ({ ...one, disk: 'old' as const }));
    return { ...plan, inPlace: world.pick(inPlaceKinds), faults: onOneDisk };
  }
  const inMemory = world.pick(['source', 'target'] as const);
  const disk = inMemory === 'source' ? 'new' : 'old';
  // An instance in memory has no stamp by which an older record is noticed.
  const possible = plan.faults.filter(({ kind }) => !kindsOfOlderRecord.includes(kind));
  return { ...plan, inMemory, faults: possible.map((one) => ({ ...one, disk })) };
}

/** An older record is noticed only by the stamps, so their disks must be whole (CUT-12). */
function withinLimits(faults: readonly Fault[]): readonly Fault[] {
  const losesDisk = faults.some(({ kind }) =>
    /^disk (is unm|is wiped|is restored|loses)/.test(kind),
  );
  const older = losesDisk
    ? undefined
    : faults.find(({ kind }) => kindsOfOlderRecord.includes(kind));
  return faults.filter(({ kind }) => !kindsOfOlderRecord.includes(kind) || kind === older?.kind);
}

/** The plans that have one fault less. */
export function smallerPlans(plan: Plan): Plan[] {
  return plan.faults.map((_, i) => ({ ...plan, faults: plan.faults.toSpliced(i, 1) }));
}
