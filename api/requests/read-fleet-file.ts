/** Reads the file of an apply, and finds the lines of its problems. */
import { z } from 'zod';

import type { ApplyProblem, FleetFile } from '../../client/apply/apply-plan.ts';
import { declaredBy, type CheckedInventory } from '../../control/inventory/inventory-file.ts';
import { fleetFileSchema, listedFleetFileSchema } from '../../schemas/fleet-file.ts';
import { maxProblems, valueAt } from '../../schemas/parsing/generated-values.ts';
import { checkYaml, type FileProblem } from '../../schemas/parsing/yaml-file.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { checkReturned } from './read-inventory.ts';

export type FleetReading =
  | { readonly ok: true; readonly file: FleetFile }
  | { readonly ok: false; readonly problems: readonly FileProblem[] };

type Given = z.infer<typeof fleetFileSchema> | z.infer<typeof listedFleetFileSchema>;

/**
 * Chooses the schema for the form that the file has. A union would report the problems of both
 * forms.
 */
function schemaOf(content: unknown): z.ZodType<Given> {
  const isList = Array.isArray(valueAt(content, ['inventory', 'clusters']));
  return isList ? listedFleetFileSchema : fleetFileSchema;
}

export function readFleetFile(text: string): FleetReading {
  const checked = checkYaml(text, schemaOf);
  if (!checked.ok) return checked;
  const { value, file } = checked;
  const below = (path: FileProblem['path']): FileProblem['path'] => ['inventory', ...path];
  let found: CheckedInventory | null = null;
  const { inventory, schedules = null, freezes = null } = value;
  if (inventory !== undefined && !('machines' in inventory))
    found = checkReturned(JSON.stringify(inventory), false);
  else if (inventory !== undefined)
    found = declaredBy(controlPlaneFamilies, inventory, {
      keysAt: (path) => file.keysAt(below(path)),
      problem: (path, message) => ({ ...file.problem(below(path), message), path }),
    });
  if (found?.ok === false)
    return {
      ok: false,
      problems: found.problems
        .slice(0, maxProblems)
        .map((one) => file.problem(below(one.path), one.message)),
    };
  return { ok: true, file: { inventory: found?.inventory ?? null, schedules, freezes } };
}

/** Adds line numbers to the problems of a text that {@link readFleetFile} has accepted. */
export function placedProblems(
  text: string,
  problems: readonly ApplyProblem[],
): readonly FileProblem[] {
  const checked = checkYaml(text, z.unknown());
  if (!checked.ok) return checked.problems;
  return problems.map(({ path, message }) => checked.file.problem(path, message));
}
