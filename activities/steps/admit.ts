/** Admits the published target to its paths. From then on, a process may open it (CUT-7). */
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { leaveGuards } from '../../storage/binding/fences/family-guards.ts';
import { ownPaths, parkedUris } from '../../storage/binding/fences/parking.ts';
import { parkedName } from '../../storage/binding/fences/path-fence.ts';
import { giveInstance } from '../../storage/binding/locations/instance-access.ts';
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../storage/binding/migration/migration-history.ts';
import { writeStamp } from '../../storage/binding/record/generation-stamp.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import { withMoved } from '../step-runner/copy-changes.ts';
import { replicaAccess } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { inspectionOf } from './checks/copy-findings.ts';
import { vaultDbIdentity } from './checks/replaced-vault-db.ts';
import { unfenceInstance } from './fence.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import { isAtPath, isInPlace } from '../../storage/binding/migration/path-occupant.ts';
import { vaultDbOf } from './vault-db.ts';

export const admit: StepBody = async (step) => {
  const { to } = copiesOf(step.guard.migration);
  const { generation } = step.guard.record;
  await stampTarget(step);
  if (isInPlace(step.guard.migration)) await guardTarget(step);
  await giveTarget(step);
  await unfenceInstance(step, to.uris, to.tag);
  return {
    outcome: 'done',
    info: {
      admitted: to.uris.log,
      from: to.tag,
      generation,
      ...(await saving(step)),
    } satisfies StepFacts['admit'],
    change: (record, migration) => ({
      ...record,
      primary: { ...record.primary, parkedTag: null },
      migration: withMoved(migration, 'to', 'at its paths'),
    }),
  };
};

async function saving({ context, guard }: Step): Promise<StepFacts['admit']> {
  const { files, families } = context;
  const { from, to } = copiesOf(guard.migration);
  if (!isInPlace(guard.migration) || guard.migration.direction === 'back') return {};
  const before = ownPaths(families, from.uris).map((path) => parkedName(path, from.tag));
  const after = ownPaths(families, to.uris);
  const vaultDb = vaultDbOf(guard.migration);
  const isCompacted = vaultDb !== null && (await files.stat(vaultDb.retired)) !== null;
  if (isCompacted) {
    before.push(vaultDb.retired);
    after.push(vaultDb.path);
  }
  const trimmedBytes = resultsOf(guard.migration, 'copy')[0]?.info.trimmedBytes ?? 0;
  const bytesBefore = trimmedBytes + (await allocatedBytes(files, before));
  const bytesAfter = await allocatedBytes(files, after);
  const identity = isCompacted && (await vaultDbIdentity(files, vaultDb.path));
  return { bytesBefore, bytesAfter, savedBytes: bytesBefore - bytesAfter, ...identity };
}

/**
 * Gives the files to the owner of the replica, before a process can find them. The engines made
 * them as the agent's user. This touches only the parked name, which no other migration uses, so a
 * late attempt changes nothing.
 */
async function giveTarget({ context, guard }: Step): Promise<void> {
  const { to } = copiesOf(guard.migration);
  const access = await replicaAccess(inspectionOf(context, guard.migration));
  await giveInstance(context, parkedUris(context.families, to.uris, to.tag), access);
}

/** The new primary carries its generation before any process can find it at its path (CUT-2). */
async function stampTarget(step: Step): Promise<void> {
  const { files, families } = step.context;
  const { record, migration } = step.guard;
  const { to } = copiesOf(migration);
  const [path] = ownPaths(families, to.uris);
  if (path === undefined) return;
  await step.guard.effect(async () => {
    const isAdmitted = await isAtPath({ files, families, migration }, path, to.tag);
    const now = isAdmitted ? to.uris : parkedUris(families, to.uris, to.tag);
    const [directory = path] = innerPaths(families, now);
    const { replica, generation } = record;
    await writeStamp(files, directory, { replica, generation });
  });
}

/** The fence at the path goes, so guards must keep out a node that was not repointed (CUT-15). */
async function guardTarget({ context, guard }: Step): Promise<void> {
  const { files, families } = context;
  const { from, to } = copiesOf(guard.migration);
  const source = parkedUris(families, from.uris, from.tag);
  const target = parkedUris(families, to.uris, to.tag);
  const [parked = ''] = ownPaths(families, target);
  await guard.effect(async () => {
    const isParked = (await files.stat(parked))?.kind === 'directory';
    if (isParked) await leaveGuards(context, { source, target });
  });
}
