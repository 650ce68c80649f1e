/** Creates and lifts freezes, with nothing but the store (OPS-21). The caller audits both. */
import { createHash, randomUUID } from 'node:crypto';

import { fail } from '../../core/errors.ts';
import {
  coversEverything,
  freezeDifferences,
  freezeText,
  type Freeze,
} from '../../core/migration/freezes.ts';
import { labelsText } from '../../core/roles.ts';
import { listText } from '../../core/situation/sentences.ts';
import type { CreateFreeze, LiftedFreeze } from '../../schemas/http/freeze.ts';
import { hasHadRun } from '../runs/had-run.ts';
import type { ControlStore } from '../store/control-store.ts';
import { coverageOf } from './freeze-coverage.ts';
import { periodOf } from '../../core/migration/freeze-period.ts';
import type { StoredFreeze } from './freeze-table.ts';
import type { Coverage, Unfrozen } from '../../core/migration/inventory-coverage.ts';

/**
 * The maximum number of standing and coming freezes. Freezes of everything are counted separately,
 * so that no team can use up the limit and block an incident's freeze.
 */
export const mostFreezes = 5_000;

const mostLabels = 32;

/**
 * Derives a freeze's id from the operation id, so that a repeated operation finds the same freeze.
 */
export function freezeIdOf(operationId: string): string {
  return createHash('sha256').update(operationId).digest('hex').slice(0, 12);
}

/**
 * Checks the request, and changes nothing.
 * @returns a freeze with another id if an earlier request has created it under its name
 * @throws `freeze.invalid`
 */
export async function plannedFreeze(
  store: ControlStore,
  request: CreateFreeze,
  author: Pick<Freeze, 'id' | 'by'>,
): Promise<Freeze> {
  const stored = await store.freezes.get(author.id);
  if (stored !== null) return withoutLift(stored);
  const freeze = await checkedFreeze(store, request, author);
  return sameAs(
    freeze,
    request.name === undefined ? null : await store.freezes.named(request.name),
  );
}

/** Stores the freeze, or finds it under its name. @throws `freeze.invalid` */
export async function putFreeze(
  store: ControlStore,
  freeze: Freeze,
  how?: { readonly isApplied: boolean },
): Promise<Freeze> {
  return sameAs(freeze, await store.freezes.put(freeze, how));
}

function sameAs(freeze: Freeze, named: Freeze | null): Freeze {
  if (named !== null && freezeDifferences(named, freeze).length > 0) throw nameTaken(named);
  return named ?? freeze;
}

export function nameTaken(named: Freeze): Error {
  const reason = `a different freeze has the name ${named.name}, so choose another name, or lift that one: ${freezeText(named)}`;
  return fail('freeze.invalid', { reason });
}

/** @param coverage by default that of the stored inventory @throws `freeze.invalid` */
export async function checkedFreeze(
  store: ControlStore,
  request: CreateFreeze,
  { id, by }: Pick<Freeze, 'id' | 'by'>,
  coverage?: Coverage,
): Promise<Freeze> {
  const { name, cluster = null, labels = null } = request;
  // SQLite would truncate the text at a NUL.
  const reason = request.reason.replaceAll('\0', '\u{fffd}');
  const createdMs = await store.freezes.now();
  const period = periodOf(request, createdMs);
  const problem = await scopeProblem(store, { cluster, labels }, coverage);
  if (problem !== null) throw fail('freeze.invalid', { reason: problem });
  const ofEverything = coversEverything({ cluster, labels });
  if ((await store.freezes.count({ ofEverything })) >= mostFreezes) {
    const full = `${mostFreezes} freezes are standing or coming, which is the limit: lift some, and freeze many clusters by a label`;
    throw fail('freeze.invalid', { reason: full });
  }
  return {
    id,
    ...(name !== undefined && { name }),
    by,
    reason,
    cluster,
    labels,
    createdMs,
    ...period,
  };
}

async function scopeProblem(
  store: ControlStore,
  scope: Pick<Freeze, 'cluster' | 'labels'>,
  coverage: Coverage | undefined,
): Promise<string | null> {
  const { cluster, labels } = scope;
  if (cluster !== null && labels !== null) return 'it takes a cluster or labels, not both';
  if (cluster === null && labels === null) return null;
  if (labels !== null && Object.keys(labels).length === 0) return 'its labels are empty';
  if (Object.keys(labels ?? {}).length > mostLabels) return `it has over ${mostLabels} labels`;
  if ((coverage ?? (await coverageOf(store))).named(scope).length > 0) return null;
  if (cluster === null)
    return `no cluster of the stored inventory has the labels ${labelsText(labels ?? {})}`;
  // A run may follow an inventory file instead of the stored inventory.
  return (await hasHadRun(store, cluster)) || (await store.snapshots.hasCluster(cluster))
    ? null
    : `cluster ${cluster} is neither in the stored inventory, nor in any run or schedule`;
}

/** @throws `freeze.not-found` */
export async function storedFreeze(store: ControlStore, id: string): Promise<Freeze> {
  const stored = await store.freezes.get(id);
  if (stored === null) throw fail('freeze.not-found', { id });
  return withoutLift(stored);
}

export async function liftFreeze(
  store: ControlStore,
  freeze: Freeze,
  by: string,
): Promise<LiftedFreeze> {
  const isLifted = await store.freezes.lift({ id: freeze.id, by });
  return { freeze, fresh: isLifted && (await store.freezes.now()) < (freeze.untilMs ?? Infinity) };
}

function withoutLift({
  liftedMs: _liftedMs,
  liftedBy: _liftedBy,
  ...freeze
}: StoredFreeze): Freeze {
  return freeze;
}

/** Records under each freeze which clusters a new inventory has taken out of it. */
export async function auditUnfrozen(
  { audit }: ControlStore,
  { by, unfrozen = [] }: { readonly by: string; readonly unfrozen?: readonly Unfrozen[] },
): Promise<void> {
  for (const { freeze, clusters } of unfrozen) {
    const reason = `the new inventory takes ${listText(clusters)} out of it`;
    const line = { by, action: 'freeze.narrow', subject: `freeze/${freeze.id}`, reason };
    await audit.append({ id: randomUUID(), ...line, digests: [], outcome: 'done' });
  }
}
