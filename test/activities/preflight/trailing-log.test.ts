import { expect, test } from 'vitest';

import { trailingLogWarning } from '../../../activities/preflight/trailing-log-check.ts';

const busy = { perSecond: 100, downtimeMs: 120_000 };

test.each([
  ['vault', '', 'retains only 10000', '"trailing_logs" to 24000'],
  ['openbao', 'storage "raft" { trailing_logs = "500" }', 'retains only 500', '"trailing_logs"'],
  ['consul', '{ "raft_trailing_logs": 11000 }', 'retains only 11000', '"raft_trailing_logs"'],
  ['nomad', 'server { # raft_trailing_logs = 90000\n }', 'only 10000', '"raft_trailing_logs"'],
] as const)(
  'a plan for %s warns of more writes than its log retains',
  (program, text, says, raise) => {
    expect(trailingLogWarning({ program, files: [{ path: 'config', text }] }, busy)).toEqual({
      warning: expect.stringContaining(says),
      remedy: expect.stringContaining(raise),
    });
  },
);

test('the advised setting, fewer writes or a shorter downtime end the warning', () => {
  const files = [{ path: 'config', text: 'storage "raft" { trailing_logs = 24000 }' }];
  const byDefault = { program: 'vault', files: [] } as const;
  expect(trailingLogWarning({ program: 'vault', files }, busy)).toBeNull();
  expect(trailingLogWarning(byDefault, { ...busy, perSecond: 80 })).toBeNull();
  expect(trailingLogWarning(byDefault, { ...busy, downtimeMs: 99_000 })).toBeNull();
});

test.each([
  ['consul', [1, 9, 9], 'restart them'],
  ['consul', [1, 10, 0], 'reload them'],
  ['nomad', [1, 11, 3], 'reload them'],
  ['vault', [1, 19, 0], 'restart them'],
] as const)(
  'the warning for %s %j advises to change the setting and %s',
  (program, version, remedy) => {
    expect(trailingLogWarning({ program, files: [], version }, busy)?.remedy).toContain(remedy);
  },
);
