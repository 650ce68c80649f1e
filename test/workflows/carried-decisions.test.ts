/** Decisions that a workflow has received from another one. */
import { expect, test } from 'vitest';

import { type Hold } from '../../core/decisions/decision.ts';
import { grant, GroupState, takeDeparture } from '../../workflows/group/next-action.ts';
import { requireNamed } from '../../workflows/shared/decisions.ts';
import { repeatUpdates } from '../../workflows/shared/inbox.ts';
import { restoreSigned, type Carrying } from '../../workflows/shared/signed-orders.ts';
import { nowMs, request } from './situations.ts';
import { decisionBy } from './standing.ts';

test('a cluster’s resume must name every pause of that cluster, but not its fleet’s pause [OPS-16]', () => {
  const [own, other] = ['ann', 'bob'].map((by) =>
    decisionBy('paused', 'cluster/kv', { by, reason: '' }),
  ) as [Hold, Hold];
  const passedOn = decisionBy('paused', 'fleet/f');
  const resume = (...decisions: Hold[]): void =>
    requireNamed({ subject: 'cluster/kv', decisions }, { lift: [own.id] });
  expect(() => resume(own, passedOn)).not.toThrow();
  expect(() => resume(own, passedOn, other)).toThrow(
    'Cannot resume cluster kv with this --lift, because bob paused it',
  );
});

test.each<[Carrying, Carrying]>([
  [{}, {}],
  [{ signed: { start: 'new' } }, { signed: { start: 'new', approve: 'stored' } }],
])('a start with the orders %j has %j after a takeover [OPS-16]', (given, expected) => {
  const state = { ...given };
  restoreSigned(state, { start: 'stored', approve: 'stored' });
  expect(state).toEqual(expected);
});

test('a group’s lock remembers exactly the holders that have left the group [I14]', () => {
  const state = new GroupState({ group: 'kv' }, nowMs);
  for (const member of ['n1', 'n2', 'n3']) grant(state, request(member), nowMs);
  takeDeparture(state, 'replica/kv/n3');
  takeDeparture(state, 'replica/kv/n1');
  expect(state.departed).toEqual(['n1/1', 'n3/1']);
});

test('a new workflow accepts an update from its inbox only if the operation is new [OPS-24]', () => {
  const inbox = ['seen', 'new'].map((operationId) => ({
    kind: 'update' as const,
    name: 'pause',
    given: { operationId, by: 'ann' },
  }));
  const accepted: unknown[] = [];
  const accept = ({ given }: { readonly given: unknown }): void => void accepted.push(given);
  repeatUpdates<{ pause: object }>(
    { inbox, decisions: [], operationIds: ['seen'], news: 0 },
    { accept, apply: accept },
  );
  expect(accepted).toMatchObject([{ operationId: 'new' }]);
});
