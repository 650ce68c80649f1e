import { expect, test } from 'vitest';

import { parseSeconds } from '../../cli/text/output.ts';

test.each([
  ['0', 0],
  ['90', 90],
  ['90s', 90],
  ['5m', 300],
  ['2d', 172_800],
])('an option of seconds takes %s', (text, seconds) => {
  expect(parseSeconds(text)).toBe(seconds);
});

test.each(['-1', '1.5', '5 m', '5min', ''])('but not "%s"', (text) => {
  expect(() => parseSeconds(text)).toThrow(/a time such as 30m/);
});
