/**
 * Compares the freezes of a fleet's file with the stored ones. An apply changes only the freezes
 * that an apply has created.
 */
import { randomUUID } from 'node:crypto';

import {
  checkedFreeze,
  freezeIdOf,
  nameTaken,
  putFreeze,
} from '../../control/freezes/change-freezes.ts';
import type { Coverage } from '../../core/migration/inventory-coverage.ts';
import { hasPassed } from '../../core/migration/freeze-period.ts';
import {
  freezeDifferences,
  freezeText,
  liftText,
  type Freeze,
} from '../../core/migration/freezes.ts';
import type { FileFreeze } from '../../schemas/fleet-file.ts';
import {
  noteRefusal,
  prunes,
  type ApplyStep,
  type FleetFile,
  type Planning,
} from './apply-plan.ts';

interface FreezePlan {
  readonly creations: ApplyStep[];
  readonly lifts: ApplyStep[];
  /** The freezes of the file, whether they are stored already or not. */
  readonly declared: Freeze[];
  /** The standing and the coming freezes after the apply, by id. */
  readonly open: Map<string, Freeze>;
}

export async function planFreezes(
  planning: Planning,
  declared: FleetFile['freezes'],
  coverage: Coverage,
): Promise<FreezePlan> {
  const { store, identity: by } = planning.editor;
  const open = await store.freezes.open();
  const plan: FreezePlan = {
    creations: [],
    lifts: [],
    declared: [],
    open: new Map(open.map((one) => [one.id, one])),
  };
  if (declared === null) return plan;
  const applied = await store.freezes.applied();
  const nowMs = await store.freezes.now();

  const lift = (freeze: Freeze, why: string, isReplaced = false): void => {
    const { id, name = '' } = freeze;
    const text = freezeText(freeze);
    plan.open.delete(id);
    plan.lifts.push({
      changes: isReplaced
        ? []
        : [{ action: 'delete', kind: 'freeze', name, text, differences: [] }],
      line: { action: 'freeze.lift', subject: `freeze/${id}`, reason: liftText(freeze, why) },
      run: () => store.freezes.lift({ id, by }),
    });
  };

  const compare = async (name: string, given: FileFreeze): Promise<void> => {
    // An apply that has failed halfway may have left both a freeze and its replacement.
    const own = applied.filter((one) => one.name === name);
    if (hasPassed(given, nowMs)) {
      planning.notes.push(`freeze ${name} is ignored, because its dates have passed`);
      for (const one of own) lift(one, 'its declared end has passed');
      return;
    }
    const author = { id: freezeIdOf(randomUUID()), by };
    const freeze = await checkedFreeze(store, { ...given, name }, author, coverage);
    const isSame = (one: Freeze): boolean => freezeDifferences(one, freeze).length === 0;
    const foreign = open.find((one) => one.name === name && !own.some(({ id }) => id === one.id));
    if (foreign !== undefined && !isSame(foreign)) throw nameTaken(foreign);
    const same = foreign ?? own.find(isSame);
    const replaced = own.filter((one) => one !== same);
    for (const one of replaced) lift(one, 'another has replaced it', same === undefined);
    plan.declared.push(same ?? freeze);
    if (same !== undefined) return;
    const old = replaced.at(-1);
    const how = old
      ? { action: 'update' as const, differences: freezeDifferences(old, freeze) }
      : { action: 'create' as const, differences: [], text: freezeText(freeze) };
    plan.open.set(freeze.id, freeze);
    plan.creations.push({
      changes: [{ kind: 'freeze', name, ...how }],
      line: { action: 'freeze.create', subject: `freeze/${freeze.id}`, reason: freezeText(freeze) },
      run: () => putFreeze(store, freeze, { isApplied: true }),
    });
  };

  for (const [name, given] of Object.entries(declared)) {
    await compare(name, given).catch((error: unknown) =>
      noteRefusal(planning, ['freezes', name], error),
    );
  }
  for (const one of applied) {
    const { name = '' } = one;
    if (!Object.hasOwn(declared, name) && prunes(planning, `freeze ${name}`))
      lift(one, 'it is no longer declared');
  }
  return plan;
}
