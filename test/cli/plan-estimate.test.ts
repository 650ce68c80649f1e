import { expect, test } from 'vitest';

import { downtimeText, planEstimateText } from '../../cli/text/plan-text.ts';

const mebibyte = 1024 * 1024;

test('a plan counts with the limit of bulk work where that is what takes the time', () => {
  expect(planEstimateText(60 * mebibyte, null)).toBe('2 s');
  expect(planEstimateText(60 * mebibyte, 4 * mebibyte)).toBe('1 min');
  expect(planEstimateText(60 * mebibyte, 1024 * mebibyte)).toBe('2 s');
});

test('a compaction takes the time that its agent has estimated, unless a throttle is slower', () => {
  const size = { mode: 'stopped', bytes: 600 * mebibyte } as const;
  expect(downtimeText(size, null)).toBe('downtime about 25 s');
  expect(downtimeText({ ...size, space: { workMs: 3000 } }, null)).toBe('downtime about 8 s');
  expect(downtimeText({ ...size, space: { workMs: 3000 } }, 60 * mebibyte)).toBe(
    'downtime about 45 s',
  );
});
