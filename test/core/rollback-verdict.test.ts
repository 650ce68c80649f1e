import { expect, test } from 'vitest';

import { rollbackVerdict } from '../../core/migration/rollback-verdict.ts';

test('nothing is copied back to a missing disk until its loss is accepted [CUT-13]', () => {
  const found = {
    source: { fit: 'lost', isMissing: true },
    target: { fit: 'ahead', isMissing: false },
    ranOn: 'target',
  } as const;
  expect(rollbackVerdict({ ...found, accepted: [] })).toEqual({
    do: 'ask',
    choices: ['source-lost'],
  });
  expect(rollbackVerdict({ ...found, accepted: ['source-lost'] })).toEqual({ do: 'copy-back' });
});
