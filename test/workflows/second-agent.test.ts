import { expect, test } from 'vitest';

import { nextAction } from '../../workflows/replica/next-action.ts';
import { afterRollCall, askAgentsAgain } from '../../workflows/replica/second-agent.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { migration, nowMs, view } from './situations.ts';

const on = (...computers: string[]) => computers.map((computer) => ({ agentId: 'id', computer }));

/** A migration on computer `a` that has met `b`, after which only `b` answers. */
function leftWithOther(ownership: 'none' | 'owned'): ReplicaState {
  const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
  Object.assign(state.machine, { computer: 'a', isChecked: true });
  state.machine.ownership =
    ownership === 'owned' ? { is: 'owned' } : { is: 'read', isContested: false, found: null };
  if (ownership === 'owned') state.view = view('copy');
  afterRollCall(state, on('a', 'b'), nowMs);
  afterRollCall(state, on('b'), nowMs);
  return state;
}

test('a migration that has changed nothing starts over on the computer that is left', () => {
  const state = leftWithOther('none');
  expect(state.machine).toMatchObject({ computer: 'b', isChecked: false });
  expect(nextAction(state, nowMs)).toEqual({ do: 'read-record' });
});

test('a migration that has begun follows the other computer only after a resume', () => {
  const state = leftWithOther('owned');
  expect(state.machine.computer).toBe('a');
  expect(nextAction(state, nowMs)).toMatchObject({ waiting: { kind: 'host-unreachable' } });

  askAgentsAgain(state);
  expect(nextAction(state, nowMs)).toEqual({ do: 'roll-call' });
  afterRollCall(state, on('b'), nowMs);
  expect(state.machine.computer).toBe('b');
  expect(nextAction(state, nowMs)).not.toHaveProperty('waiting');
});
