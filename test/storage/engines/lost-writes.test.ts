import { expect, test } from 'vitest';

import { CrashContent } from '../../../storage/testing/crash-content.ts';
import { seededRandom } from '../../../storage/testing/seeded-random.ts';

test('a write whose sync failed may be lost, but never replaces bytes that were synced later', () => {
  const content = CrashContent.durable(Buffer.from('aa'));
  content.write(Buffer.from('bb'), 0);
  content.truncate(2);
  content.failSync();
  content.write(Buffer.from('cc'), 1);
  content.sync();
  const random = seededRandom(1);
  const left = Array.from({ length: 100 }, () => String(content.survivor(random)));
  expect(new Set(left)).toEqual(new Set(['acc', 'bcc']));
  content.truncate(0);
  content.sync();
  expect(left.map(() => content.survivor(random)).join('')).toBe('');
});
