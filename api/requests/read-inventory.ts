/** Validates the inventory in a request and fills in its defaults. A large one takes seconds. */
import { checkInventory } from '../../control/inventory/inventory-file.ts';
import { inventoryDigest } from '../../control/inventory/inventory-table.ts';
import { messageOf } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { FieldProblem } from '../../schemas/http/problem.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { pointerOf } from '../problems.ts';
import { bodyText } from './json-body.ts';

/** With all defaults filled in. */
export interface GivenInventory {
  /** Canonical JSON. */
  readonly content: string;
  readonly digest: string;
}

/** Can be sent between threads. */
export type InventoryReading =
  | { readonly ok: true; readonly given: GivenInventory }
  | { readonly ok: false; readonly errors: readonly FieldProblem[] };

export function readInventory(bytes: Buffer): InventoryReading {
  let text: string;
  try {
    text = bodyText(bytes);
    // An inventory may be YAML, a body may not.
    JSON.parse(text.replace(/^\ufeff/, ''));
  } catch (error) {
    return { ok: false, errors: [{ in: 'body', pointer: '', detail: messageOf(error) }] };
  }
  const checked = checkInventory(controlPlaneFamilies, text);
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
