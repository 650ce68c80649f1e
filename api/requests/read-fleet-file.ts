/** Reads the file of an apply, and finds the lines of its problems. */
import { z } from 'zod';

import type { ApplyProblem, FleetFile } from '../../client/apply/apply-plan.ts';
import { declaredBy, type CheckedInventory } from '../../control/inventory/inventory-file.ts';
import { fleetFileSchema, listedFleetFileSchema } from '../../schemas/fleet-file.ts';
import { checkYaml, type FileProblem } from '../../schemas/parsing/yaml-file.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { checkReturned } from './read-inventory.ts';

export type FleetReading =
  | { readonly ok: true; readonly file: FleetFile }
  | { readonly ok: false; readonly problems: readonly FileProblem[] };

const hasList = z.object({ inventory: z.object({ clusters: z.array(z.unknown()) }) });

export function readFleetFile(text: string): FleetReading {
  const mapped = checkYaml(text, fleetFileSchema);
  // A union would report the problems of both forms.
  const isList = !mapped.ok && checkYaml(text, hasList).ok;
  const checked = isList ? checkYaml(text, listedFleetFileSchema) : mapped;
  if (!checked.ok) return checked;
  const { value, file } = checked;
  const below = (path: FileProblem['path']): FileProblem['path'] => ['inventory', ...path];
  let found: CheckedInventory | null = null;
  if (isList) found = checkReturned(JSON.stringify(value.inventory), false);
  else if (mapped.ok && mapped.value.inventory !== undefined)
    found = declaredBy(controlPlaneFamilies, mapped.value.inventory, {
      keysAt: (path) => file.keysAt(below(path)),
      problem: (path, message) => ({ ...file.problem(below(path), message), path }),
    });
  if (found?.ok === false)
    return {
      ok: false,
      problems: found.problems.map((one) => file.problem(below(one.path), one.message)),
    };
  return {
    ok: true,
    file: {
      inventory: found?.inventory ?? null,
      schedules: value.schedules === undefined ? null : (value.schedules ?? {}),
      freezes: value.freezes === undefined ? null : (value.freezes ?? {}),
    },
  };
}

/** Adds their lines to the problems of a text that {@link readFleetFile} has accepted. */
export function placedProblems(
  text: string,
  problems: readonly ApplyProblem[],
): readonly FileProblem[] {
  const checked = checkYaml(text, z.unknown());
  if (!checked.ok) return checked.problems;
  return problems.map(({ path, message }) => checked.file.problem(path, message));
}
