/** Reads an environment variable that switches something on or off. Pure. */
import { fail } from '../errors.ts';

/**
 * Null if the variable is unset or empty.
 * @throws `variable.invalid`, because a guess could switch a protection off
 */
export function switchValue(name: string, value: string | undefined): boolean | null {
  const word = value?.trim() ?? '';
  if (word === '') return null;
  if (/^(1|t|true|y|yes|on)$/i.test(word)) return true;
  if (/^(0|f|false|n|no|off)$/i.test(word)) return false;
  throw fail('variable.invalid', { name, values: 'true, yes, on, 1, false, no, off, 0' });
}
