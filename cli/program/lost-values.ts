/** Refuses a command line on which one value of an option would silently replace another. */
import { isDeepStrictEqual } from 'node:util';

import type { Command, Option } from 'commander';

import { fail } from '../../core/errors.ts';

const selfChecking = new WeakSet<Option>();

/** Marks an option whose parser combines several values, and refuses those that it would lose. */
export function combining(option: Option): Option {
  selfChecking.add(option);
  return option;
}

export function refuseLostValues(command: Command): void {
  for (const child of command.commands) refuseLostValues(child);
  for (const option of command.options) {
    if ((option.required || option.optional) && !selfChecking.has(option)) watch(command, option);
  }
}

function watch(command: Command, option: Option): void {
  const seen: unknown[] = [];
  // Commander's own listener has stored the value before this one runs.
  command.on(`option:${option.name()}`, () => {
    const value: unknown = command.getOptionValue(option.attributeName());
    if (!seen.every((earlier) => keeps(value, earlier)))
      throw fail('usage.invalid', { reason: `${option.long} takes one value, but was repeated` });
    seen.push(value);
  });
}

function keeps(value: unknown, earlier: unknown): boolean {
  if (!Array.isArray(value) || !Array.isArray(earlier)) return isDeepStrictEqual(value, earlier);
  return earlier.every((one) => value.some((kept) => isDeepStrictEqual(kept, one)));
}
