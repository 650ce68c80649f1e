/** What an operator is told about a new freeze. */
import { expect, test } from 'vitest';

import { createdFreezeTexts } from '../../../core/view/freeze-view.ts';
import type { Freeze } from '../../../core/migration/freezes.ts';

test.each([
  [null, 0, /^It is in effect\.$/],
  [null, 60_000, /^It is not in effect until 1970-01-01 00:01.*may still be stopped/],
  [60_000, 0, /^It is in effect from 1970-01-01 00:01/],
])(
  'a freeze that begins at %s, with %i ms left for earlier permissions, says when it takes effect',
  (fromMs, waitMs, text) => {
    const freeze = { fromMs } as Freeze;
    expect(createdFreezeTexts({ freeze, effectiveMs: 60_000, waitMs, down: [] })[0]).toMatch(text);
  },
);
