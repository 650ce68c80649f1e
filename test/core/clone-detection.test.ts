import { expect, test } from 'vitest';

import { rollCall } from '../../core/migration/clone-detection.ts';

test.each([
  ['one agent', ['a', 'a', 'a'], 'a'],
  ['a clone', ['ab', 'ba'], 'ab'],
  ['a clone that one round misses', ['a', 'b', 'a'], 'ab'],
  ['a clone that only the third round finds', ['a', 'a', 'ab', 'a'], 'ab'],
  ['a reboot between two rounds', ['a', 'b', 'b'], 'b'],
  ['a reboot during a round', ['a', 'ba', 'b'], 'b'],
  ['a reboot during the third round', ['a', 'a', 'ab', 'b'], 'b'],
  ['an agent that stops', ['a', ''], ''],
])('a roll call of %s, answered by %j, finds "%s"', async (_, answers, expected) => {
  const rounds = answers.map((round) =>
    round.split('').map((computer) => ({ agentId: 'same', computer })),
  );
  const found = await rollCall(async () => rounds.shift() ?? []);
  expect(found.map(({ computer }) => computer).join('')).toBe(expected);
});
