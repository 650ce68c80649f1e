/** When `migrate` undoes an abandon, or a rollback of one server. */
import { expect, test } from 'vitest';

import { mayUndo, obstaclesIn, type Consent } from '../../cli/migrate/undoing.ts';
import { decisionOf } from '../../core/decisions/decision.ts';

const by = { by: 'ann', operationId: '1' };
const abandon = decisionOf('abandoned', 'replica/kv/n1', by);
const back = { ...decisionOf('rolled-back', 'replica/kv/n2', by), command: 'a resume' };
const situation = {
  holds: [abandon, decisionOf('paused', 'replica/kv/n3', by)],
  decided: [back, decisionOf('rolled-back', 'cluster/kv', by)],
};

test.for([
  ['a retry', { isBack: false }, [abandon, back]],
  ['a rollback', { isBack: true }, [abandon]],
  ['a retry without a skipped server', { isBack: false, skipped: ['n2'] }, [abandon]],
] as const)('%s undoes only the decisions that block it [OPS-16]', ([, wish, expected]) => {
  expect(obstaclesIn(situation, wish)).toEqual(expected);
});

test.for<[string, Omit<Consent, 'say'>, boolean]>([
  ['without a terminal', { confirm: null }, false],
  ['with a --lift that misses one', { confirm: null, lift: ['a'] }, false],
  ['after a no', { confirm: async () => false }, false],
  ['with a --lift that names each', { confirm: null, lift: ['b', 'a'] }, true],
  ['after a yes', { confirm: async () => true }, true],
])('%s, migrate undoes decisions only with consent [OPS-16]', async ([, consent, undoes]) => {
  const said: string[] = [];
  const say = (text: string): void => void said.push(text);
  expect(await mayUndo({ ...consent, say }, 'ann abandoned it', ['a', 'b'])).toBe(undoes);
  expect(said).toEqual([expect.stringMatching(undoes ? /^continuing/ : /again with --lift a,b$/)]);
});
