import { expect, test } from 'vitest';

import { figureTexts, sizesText, totalsText } from '../../../core/view/report-view.ts';

const sizes = { bytesBefore: 3072, bytesAfter: 1024, freedBytes: 2048 };
const unmeasured = { bytesBefore: null, bytesAfter: null, freedBytes: null };

test('a report tells a figure that was not measured from one that is zero [OPS-27]', () => {
  expect(figureTexts({ ...unmeasured, downtimeMs: null })).toEqual(['-', '-', '-', '-']);
  expect(figureTexts({ ...sizes, downtimeMs: 0 })).toEqual([
    '3.0 KiB',
    '1.0 KiB',
    '2.0 KiB',
    'none',
  ]);
  const members = { members: 3, finalized: 2 };
  expect(totalsText({ ...members, ...unmeasured, longestDowntimeMs: null })).toBe(
    '2 of 3 members finalized',
  );
  expect(totalsText({ ...members, ...sizes, longestDowntimeMs: 4000 })).toMatch(
    /finalized, 2.0 KiB freed, longest downtime 4(\.0)? s$/,
  );
});

test('a report compares the sizes only if it has both [OPS-27]', () => {
  expect(sizesText(sizes)).toBe('3.0 KiB before, 1.0 KiB after');
  expect(sizesText({ ...sizes, bytesAfter: null })).toBeNull();
  expect(sizesText({ ...sizes, bytesBefore: null })).toBeNull();
});
