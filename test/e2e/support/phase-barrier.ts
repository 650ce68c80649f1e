/**
 * Holds a migration in a phase, so that a kill or a request meets exactly that phase. A barrier is
 * a file beside the binding record, and is armed before the phase can come. A process that started
 * from barrier-main.ts neither begins nor finishes a step there until the file is gone. It waits
 * outside the record's lock, so no timeout of that lock runs.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import type { Direction, Phase } from '../../../core/phases.ts';
import type { BindingRecord, MigrationState } from '../../../schemas/binding-record.ts';
import type { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { eventually } from './eventually.ts';

/** The command line that obeys barriers. */
export const programWithBarriers = fileURLToPath(new URL('barrier-main.js', import.meta.url));

export interface BarrierPlace {
  readonly phase: Phase;
  /** The way that the data moves. The default is forward. */
  readonly direction?: Direction;
  /** Lets the step begin, and holds it before its first effect. */
  readonly isInStep?: boolean;
}

export interface PhaseBarrier {
  /** Waits until the migration stands at the barrier, and returns its state. */
  reached(): Promise<MigrationState>;
  release(): Promise<void>;
}

/** Arms a barrier for the replica's running or next migration. */
export async function armBarrier(store: RecordStore, place: BarrierPlace): Promise<PhaseBarrier> {
  const file = barrierFile(store, place);
  await mkdir(store.directory.root, { recursive: true });
  await writeFile(file, '');
  let record: BindingRecord | null = null;
  const look = async () => {
    record = await store.read();
    return barriersAt(store, record).includes(file) && record?.migration;
  };
  return {
    reached: () => eventually(file, look, { progress: () => record?.migration?.phase ?? '' }),
    release: () => rm(file),
  };
}

/** Whether the replica's migration stands at an armed barrier. */
export async function isAtBarrier(store: RecordStore): Promise<boolean> {
  // The caller reports a damaged record when it reads it itself.
  const record = await store.read().catch(() => null);
  return barriersAt(store, record).some((file) => existsSync(file));
}

/** Whether the record shows a step that has begun and not finished. */
export function hasBegun({ token, migration }: BindingRecord): boolean {
  if (migration === null || token.attempt === 0) return false;
  return migration.results.every(({ step }) => step !== token.step);
}

/** The files that would hold the migration where it is. */
function barriersAt(store: RecordStore, record: BindingRecord | null): string[] {
  if (record?.migration == null) return [];
  const { phase, direction } = record.migration;
  const sides = hasBegun(record) ? [false, true] : [false];
  return sides.map((isInStep) => barrierFile(store, { phase, direction, isInStep }));
}

function barrierFile(store: RecordStore, place: BarrierPlace): string {
  const { phase, direction = 'forward', isInStep = false } = place;
  return join(store.directory.root, `barrier-${direction}-${isInStep ? 'in' : 'before'}-${phase}`);
}
