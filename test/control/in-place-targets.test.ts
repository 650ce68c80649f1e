import { expect, test } from 'vitest';

import { clusterRollouts } from '../../control/rollouts/rollout-input.ts';
import { memberInput } from '../../core/migration/member-input.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import { migrationInputSchema } from '../../schemas/migration.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { memberInputDigest } from '../../workflows/cluster/own-migrations.ts';

/** The migrations of two members on one machine. */
function inputsOf(policy: object) {
  const members = ['local:///data/a', 'sqlite:///data/b/'].map((uri, i) => {
    const member = `n${i}`;
    return {
      member,
      host: 'h',
      agentId: null,
      raftId: member,
      process: null,
      source: families.expand(uri),
    };
  });
  const rollouts = clusterRollouts(families, {
    inventory: { version: 1, clusters: [{ cluster: 'kv', labels: {}, members }] },
    policy: rolloutPolicySchema.parse(policy),
    name: { rolloutId: 'r1', requestedBy: 'tests' },
  });
  return rollouts.flatMap((rollout) =>
    rollout.members.map((spec) =>
      memberInput({ rollout, spec, step: 'storage', migrationId: 'm' }),
    ),
  );
}

test('{path} gives each member a target in its own directory [CUT-15]', () => {
  const targets = inputsOf({ target: 'rocksdb://{path}' }).map(({ target }) => target.log);
  expect(targets).toEqual(['rocksdb:///data/a', 'rocksdb:///data/b']);
});

test.each(['rocksdb:///data/a', 'rocksdb:///data/b'])(
  'the target %s, which is another member’s directory, is refused',
  (target) => expect(() => inputsOf({ target })).toThrow(/is the source of kv\//),
);

test('only a member that is at its target is compacted, and only on request [CUT-15]', () => {
  const compacted = (policy: object) => inputsOf(policy).map((input) => input.policy.compact);
  expect(compacted({ target: 'sqlite://{path}' })).toEqual([undefined, undefined]);
  expect(compacted({ target: 'sqlite://{path}', compact: true })).toEqual([undefined, true]);
  expect(compacted({ compact: true })).toEqual([true, true]);
  for (const input of inputsOf({ compact: true })) {
    expect(memberInputDigest(input)).toBe(inputDigest(migrationInputSchema.parse(input)));
  }
});
