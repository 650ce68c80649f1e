import { expect, test } from 'vitest';

import { bareSecondsOf, bytesPerSecondOf } from '../../core/text/written-amounts.ts';
import { policyFileSchema } from '../../schemas/policy-file.ts';

test.for([
  ['90', 90],
  ['90s', 90],
  ['1h30m', 5_400],
  ['1d2h3m4s', 93_784],
  ['1h30', null],
  ['1.5h', null],
  ['', null],
] as const)('the time "%s" has %s seconds', ([text, seconds]) => {
  expect(bareSecondsOf(text)).toBe(seconds);
});

test.for([
  ['2KiB', 2_048],
  ['2KiB/s', 2_048],
  ['2KiB/h', null],
  ['/s', null],
] as const)('the rate "%s" has %s bytes per second', ([text, bytes]) => {
  expect(bytesPerSecondOf(text)).toBe(bytes);
});

test('a policy file takes the same forms', () => {
  const given = {
    target: 'sqlite:///a',
    soakSeconds: '1h30m',
    replica: { bytesPerSecond: '2KiB/s' },
  };
  expect(policyFileSchema.parse(given)).toMatchObject({
    soakSeconds: 5_400,
    replica: { bytesPerSecond: 2_048 },
  });
});
