/** A replica for each phase of a migration, forward and back, to be held there at once. */
import type { Phase } from '../../core/phases.ts';
import { armBarrier, type PhaseBarrier } from '../e2e/support/phase-barrier.ts';
import { isLong } from '../setup/long.ts';
import { sample } from '../setup/sampling.ts';
import { KillableFleet } from './fleet/killable-fleet.ts';
import { MigratingReplica, type RunningMigration } from './migrating-replica.ts';
import { forwardPhases, reversalPhases, rollbackPhases } from './walk-phases.ts';

/** An agent works on so many replicas at once; each held one needs a slot. */
const replicasOfMachine = 4;

/**
 * A test holds the replicas of one part: with three tests each sampled phase comes up once. By
 * QUORUMSHIFT_LONG=1 each test holds all.
 */
const parts = isLong ? 1 : 3;

export type Way = 'forward' | 'rollback' | 'reversal';

export interface PhaseSubject {
  readonly replica: MigratingReplica;
  readonly phase: Phase;
  /**
   * Which way the migration takes: to its end, back from the soak, or back with what the replica
   * has written on the target.
   */
  readonly way: Way;
}

export interface HeldSubject {
  readonly subject: PhaseSubject;
  readonly running: RunningMigration;
  readonly barrier: PhaseBarrier;
}

export async function startSubjects(
  bin: string,
  ways: readonly Way[],
): Promise<{ fleet: KillableFleet; subjects: readonly PhaseSubject[] }> {
  const all = [
    ...forwardPhases.map((phase) => ({ phase, way: 'forward' as const })),
    ...rollbackPhases.map((phase) => ({ phase, way: 'rollback' as const })),
    ...reversalPhases.map((phase) => ({ phase, way: 'reversal' as const })),
  ].filter(({ way }) => ways.includes(way));
  const wanted = sample(all, { oneIn: 2 });
  const machines = Math.ceil(wanted.length / parts / replicasOfMachine);
  const fleet = await KillableFleet.start({ bin, machines, hasBarriers: true });
  const subjects: PhaseSubject[] = [];
  for (const [i, { phase, way }] of wanted.entries()) {
    const machine = fleet.machine(Math.floor(i / parts) % machines);
    subjects.push({ replica: await MigratingReplica.create(machine, `n${i}`), phase, way });
  }
  return { fleet, subjects };
}

/**
 * Returns the subjects that this test covers.
 * @param test from 0: with three tests, each phase belongs to one of them
 */
export function partOf(subjects: readonly PhaseSubject[], test: number): PhaseSubject[] {
  return subjects.filter((_, i) => i % parts === test % parts);
}

/** Starts a migration, and brings it to a stand in the subject's phase. */
export async function holdSubject(subject: PhaseSubject): Promise<HeldSubject> {
  const { replica, phase, way } = subject;
  const direction = way === 'reversal' ? 'back' : 'forward';
  const barrier = await armBarrier(replica.store, { phase, direction });
  const begun = await replica.begin({ finalize: way === 'forward' ? 'auto' : 'manual' });
  const running = await goItsWay(subject, begun);
  await barrier.reached();
  return { subject, running, barrier };
}

/**
 * Does what an operator and the replica must do before the subject's phase can be reached. Returns
 * the migration as it is then.
 */
async function goItsWay(
  { replica, way }: PhaseSubject,
  begun: RunningMigration,
): Promise<RunningMigration> {
  if (way === 'forward') return begun;
  await replica.untilSoaking();
  const running = way === 'reversal' ? await replica.writeOnTarget(begun) : begun;
  await replica.rollBack();
  return running;
}

/** Waits for the end and checks it. */
export async function endSubject({ subject, running }: HeldSubject): Promise<void> {
  await subject.replica.end(running, subject.way === 'forward' ? 'finalized' : 'rolled-back');
}
