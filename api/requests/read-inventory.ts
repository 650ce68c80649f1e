/**
 * Validates the inventory in a request and fills in its defaults. A large inventory takes seconds.
 */
import {
  checkInventory,
  declaredBy,
  type CheckedInventory,
} from '../../control/inventory/inventory-file.ts';
import { inventoryDigest } from '../../control/inventory/inventory-table.ts';
import { writtenInventory } from '../../control/inventory/written-inventory.ts';
import { messageOf } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { declaredInventorySchema, storedInventorySchema } from '../../schemas/http/inventory.ts';
import { inventorySchema } from '../../schemas/inventory.ts';
import { exactly } from '../../schemas/parsing/generated-values.ts';
import { checkYaml } from '../../schemas/parsing/yaml-file.ts';
import type { FieldProblem } from '../../schemas/http/problem.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { pointerOf } from '../problems.ts';
import { bodyText } from './json-body.ts';

/** An inventory with all defaults filled in. */
export interface GivenInventory {
  /** Canonical JSON. */
  readonly content: string;
  readonly digest: string;
}

/** The result of reading an inventory, in a form that can be sent between threads. */
export type InventoryReading =
  | { readonly ok: true; readonly given: GivenInventory }
  | { readonly ok: false; readonly errors: readonly FieldProblem[] };

export function readInventory(bytes: Uint8Array): InventoryReading {
  let text: string;
  let body: { inventory?: unknown; clusters?: unknown } | null;
  try {
    text = bodyText(Buffer.from(bytes));
    // An inventory file may be YAML, but a request's body must be JSON.
    body = JSON.parse(text.replace(/^\ufeff/, '')) as typeof body;
  } catch (error) {
    return { ok: false, errors: [{ in: 'body', pointer: '', detail: messageOf(error) }] };
  }
  const isWrapped = body?.inventory !== undefined;
  const checked =
    isWrapped || Array.isArray(body?.clusters)
      ? checkReturned(text, isWrapped)
      : checkWritten(text);
  if (checked.ok) {
    const content = canonicalJson(checked.inventory);
    return { ok: true, given: { content, digest: inventoryDigest(content) } };
  }
  const errors = checked.problems.map(({ path, message, line, column }) => ({
    in: 'body' as const,
    pointer: pointerOf(path),
    detail: path.length > 0 ? message : `${message} (line ${line}, column ${column})`,
  }));
  return { ok: false, errors };
}

function checkWritten(text: string): CheckedInventory {
  const read = checkYaml(text, exactly(inventorySchema));
  return read.ok ? declaredBy(controlPlaneFamilies, read.value, read.file) : read;
}

const declared = declaredInventorySchema.strict();
const wrapped = storedInventorySchema

  .extend({ inventory: declared })
  .strict()
  .transform(({ inventory }) => inventory);

/**
 * Checks a response of GET, or its `inventory` field, by the rules of an inventory file. The
 * inventory keeps its order.
 */
export function checkReturned(text: string, isWrapped: boolean): CheckedInventory {
  const read = isWrapped ? checkYaml(text, exactly(wrapped)) : checkYaml(text, exactly(declared));
  if (!read.ok) return read;
  const checked = checkInventory(
    controlPlaneFamilies,
    JSON.stringify(writtenInventory(read.value)),
  );
  if (!checked.ok) return checked;
  const unused = new Map(checked.inventory.clusters.map((one) => [one.cluster, one]));
  const clusters = [];
  for (const [i, { cluster, members: given }] of read.value.clusters.entries()) {
    const found = unused.get(cluster);
    unused.delete(cluster);
    const members = given.flatMap(
      ({ member, agentId }) =>
        found?.members.find(
          (one) => one.member === member && one.agentId === (agentId ?? one.agentId),
        ) ?? [],
    );
    if (found?.members.length !== given.length || members.length !== given.length) {
      const path = [...(isWrapped ? ['inventory'] : []), 'clusters', String(i)];
      const message = 'repeats a cluster or a member, or gives a machine a second agentId';
      return { ok: false, problems: [read.file.problem(path, message)] };
    }
    clusters.push({ ...found, members });
  }
  return { ...checked, inventory: { version: 1, clusters } };
}
