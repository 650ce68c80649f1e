/** What `migrate --finalize` refuses, and what it says before it asks. */
import { expect, test } from 'vitest';

import {
  finalizeText,
  requireMigrated,
  rollbackText,
  withSkipped,
} from '../../cli/migrate/finalizing.ts';
import { clusterRollout, type RolloutPolicyRequest } from '../../client/rollout-request.ts';

type Seen = Parameters<typeof requireMigrated>[1][number];

function job(policy: RolloutPolicyRequest = { compact: true, replica: { deleteSource: true } }) {
  const members = ['a', 'b'].map((member) => ({ member, host: member, source: 'boltdb:///d' }));
  const request = { cluster: 'kv', members, policy: { soakSeconds: 600, ...policy } };
  return { rollout: clusterRollout(request, 'ann') };
}

const a: Seen = { member: 'a', state: 'open', phase: 'soak', isRollingBack: false };
const withB = (state: string, more: Partial<Seen> = {}): Seen[] => [
  a,
  { ...a, member: 'b', state, ...(state !== 'open' && { phase: null }), ...more },
];

test.for<readonly [RegExp, Seen[]]>([
  [/b was rolled back\..*add --skip b\.$/, withB('rolled-back')],
  [/b has not been migrated\..*add --skip b\.$/, withB('untouched')],
  [/b is still being migrated\.$/, withB('open', { phase: 'start' })],
  [/b is rolling back\.$/, withB('open', { isRollingBack: true })],
])('finalize is refused while a server would be stopped: %s [CUT-19]', ([text, records]) => {
  expect(() => requireMigrated(job(), records)).toThrow(text);
});

test('finalize is refused for a server that was rolled back after its soak', () => {
  const soaked = { ...job(), soaked: ['a', 'b'] };
  expect(() => requireMigrated(soaked, withB('rolled-back'))).toThrow('b was rolled back');
});

test('finalize accepts servers that are migrated, skipped, at their target or spared', () => {
  expect(() => {
    requireMigrated(job(), withB('open'));
    requireMigrated(job(), withB('finalized'));
    requireMigrated({ ...job(), skipped: ['b'] }, withB('rolled-back'));
    requireMigrated(job({ target: 'boltdb://{path}' }), withB('untouched'));
    requireMigrated({ ...job(), soaked: ['a', 'b'] }, withB('untouched'));
  }).not.toThrow();
});

test('only a server without a migration can be skipped, and a skip stays', () => {
  const records = withB('rolled-back');
  expect(withSkipped(job(), records, ['b'])).toEqual(['b']);
  expect(withSkipped({ ...job(), skipped: ['b'] }, records, [])).toEqual(['b']);
  expect(() => withSkipped(job(), records, ['a'])).toThrow('its migration is open');
  expect(() => withSkipped(job(), records, ['c'])).toThrow('none of a, b');
});

test('finalize names the files that it deletes, and each soak and server that it skips', () => {
  expect(finalizeText({ ...job(), skipped: ['b'] }, withB('untouched'))).toMatch(
    /deletes the old files of a,.*soak of 10.* on a\. It does not migrate b\.$/,
  );
  const soaked = { ...job({ target: 'wal://{path}' }), soaked: ['a', 'b'] };
  expect(finalizeText(soaked, withB('open'))).toBe(
    'Finalize sets aside the old files of a, b, and stops no server.',
  );
  expect(finalizeText(job(), [])).toContain('only ends');
});

test('a rollback names the servers that it restarts', () => {
  expect(rollbackText(withB('finalized'))).toMatch(/returns a to .* restarts/);
  expect(rollbackText([])).toContain('only ends');
});
