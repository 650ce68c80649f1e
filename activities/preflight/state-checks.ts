/**
 * Checks in one pass over the log whether a node could start on a state, and whether it fits the
 * limits of the families.
 */
import type { Family, Instance, InstanceUris, SnapshotFile } from '../../storage/contracts.ts';
import { batchBytes, type EntryBatch } from '../../storage/entry-batch.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { checkLimits } from '../../storage/mutation-plan.ts';
import { requireKept, requireSupported } from '../../storage/snapshots/snapshot-listing.ts';
import { StateJudge } from '../../storage/state-judge.ts';
import { snapshotBytes } from './state-size.ts';

type Limited = Pick<Family, 'name' | 'limits'>;

/** The families of the instances, with the limits that hold for them. */
export function limitedAt(families: FamilyRegistry, all: readonly InstanceUris[]): Limited[] {
  return all.map((uris) => ({
    name: families.familyOf(uris).name,
    limits: families.limitsOf(uris),
  }));
}

/**
 * Returns what the pass found. Rejects with the first state that a node would refuse or silently
 * repair by losing something (I5), or that one of the families cannot hold (FAM-10).
 */
export async function checkState(
  instance: Instance,
  families: readonly Limited[],
): Promise<string> {
  return (await checkAndMeasure(instance, families)).found;
}

/** {@link checkState}, which also counts the canonical bytes of the log and the snapshot. */
export async function checkAndMeasure(
  instance: Instance,
  families: readonly Limited[],
): Promise<{ readonly found: string; readonly bytes: number }> {
  const check = await beginCheck(instance, families);
  const { firstIndex, lastIndex } = instance.state();
  let bytes = await snapshotBytes(instance);
  for await (const batch of instance.read(firstIndex, lastIndex, { passing: true })) {
    check.entries(batch);
    bytes += batchBytes(batch);
  }
  return { found: check.end(), bytes };
}

/** {@link checkState} for a caller that reads the whole log anyway. Each part throws as it does. */
export interface StateCheck {
  entries(batch: EntryBatch): void;
  end(): string;
}

/** Checks everything but the entries. */
export async function beginCheck(
  instance: Instance,
  families: readonly Limited[],
): Promise<StateCheck> {
  const judge = StateJudge.of(instance);
  refuse(judge);
  await checkNames(instance, families);
  return {
    entries: (batch) => {
      for (const { name, limits } of families) checkLimits({ family: name, limits }, batch);
      judge.entries(batch);
      refuse(judge);
    },
    end: () => {
      const { snapshot } = instance.state();
      judge.end(snapshot);
      refuse(judge);
      const found = `last term ${judge.lastTerm}, snapshot ${snapshot?.lastIncludedIndex ?? 'none'}`;
      return [found, ...instance.warnings].join('; ');
    },
  };
}

function refuse({ problems }: StateJudge): void {
  if (problems.length > 0) throw new Error(problems.join('; '));
}

export function requireFilesFit({ name, limits }: Limited, files: readonly SnapshotFile[]): void {
  for (const file of files) {
    const problem = limits.path(file.path);
    if (problem !== null) throw new Error(`${name} cannot hold file "${file.path}": ${problem}`);
    requireKept(limits, file);
  }
}

async function checkNames(instance: Instance, families: readonly Limited[]): Promise<void> {
  const { meta } = instance.state();
  const { votedFor } = meta;
  const snapshot = await instance.snapshots.latest();
  try {
    requireSupported(snapshot);
    for (const { name, limits } of families) {
      const vote = votedFor && limits.votedFor(votedFor);
      if (vote !== null) throw new Error(`${name} cannot hold the vote: ${vote}`);
      limits.form?.meta(meta);
      if (snapshot !== null) limits.form?.snapshot(snapshot.meta);
      requireFilesFit({ name, limits }, snapshot?.files ?? []);
    }
  } finally {
    await snapshot?.close();
  }
}
