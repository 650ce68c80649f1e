import { expect, test } from 'vitest';

import { planEstimateText } from '../../cli/text/plan-text.ts';

const mebibyte = 1024 * 1024;

test('a plan counts with the limit of bulk work where that is what takes the time', () => {
  expect(planEstimateText(60 * mebibyte, null)).toBe('2 s');
  expect(planEstimateText(60 * mebibyte, 4 * mebibyte)).toBe('1 min');
  expect(planEstimateText(60 * mebibyte, 1024 * mebibyte)).toBe('2 s');
});
