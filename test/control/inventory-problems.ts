import { checkInventory } from '../../control/inventory/inventory-file.ts';
import { families } from './open-store.ts';

/** The problems of an inventory file that must be refused, each with its position. */
export function problems(text: string): string[] {
  const checked = checkInventory(families, text);
  if (checked.ok) throw new Error('it is taken');
  return checked.problems.map(
    ({ line, column, path, message }) => `${line}:${column} ${path.join('.')}: ${message}`,
  );
}
