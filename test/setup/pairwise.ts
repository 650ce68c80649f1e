import { test } from 'vitest';

import { isSampled } from './sampling.ts';

/**
 * Declares the tests of one row of a `describe.each`. The rows take turns, so each test runs in one
 * of them. With `--all`, each runs in every row.
 */
export function pairwise<Row>(rows: readonly Row[], row: Row) {
  const sampling = { oneIn: rows.length, turn: rows.indexOf(row) };
  if (sampling.turn < 0) throw new Error('the row is not one of the rows');
  let column = 0;
  return (name: string, run: () => Promise<void>): void => {
    test.each(isSampled(column++, sampling) ? [name] : [])('%s', run);
  };
}
