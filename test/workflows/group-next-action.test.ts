import { describe, expect, test } from 'vitest';

import {
  GroupState,
  grant,
  nextAction,
  takeRelease,
  takeRequest,
} from '../../workflows/group/next-action.ts';
import { nowMs, request } from './situations.ts';

const first = request('n1');
const second = request('n2');

function held(state: GroupState): void {
  takeRequest(state, first);
  grant(state, first, nowMs);
}

/** Holders have just been asked; they hold it. */
function checked(state: GroupState): void {
  Object.assign(state, {
    reason: 'kv/n1 is being migrated',
    check: { atMs: nowMs + 5, afterMs: 5 },
  });
}

const unsure = { group: 'kv', isUnsure: true };

describe('the lock of a group [I14]', () => {
  test.each<readonly [string, object, (state: GroupState) => void, object]>([
    ['is granted at once', {}, (one) => takeRequest(one, first), { do: 'grant', request: first }],
    [
      'has its holder checked when another requests it',
      {},
      (one) => {
        held(one);
        takeRequest(one, second);
      },
      { do: 'check-holders' },
    ],
    [
      'tells the other why it waits',
      {},
      (one) => {
        held(one);
        takeRequest(one, second);
        checked(one);
      },
      { do: 'answer', request: second, reason: 'kv/n1 is being migrated' },
    ],
    [
      'checks again later',
      {},
      (one) => {
        held(one);
        takeRequest(one, second);
        checked(one);
        one.answered = [{ requestId: 'n2/1', reason: 'kv/n1 is being migrated' }];
      },
      { do: 'wait', untilMs: nowMs + 5 },
    ],
    [
      'goes to the next once it is released',
      {},
      (one) => {
        held(one);
        takeRequest(one, second);
        takeRelease(one, first, nowMs);
      },
      { do: 'grant', request: second },
    ],
    [
      'is granted again to its holder, whose newer request counts',
      {},
      (one) => {
        held(one);
        takeRequest(one, { ...first, requestId: 'n1/2' });
      },
      { do: 'grant', request: { ...first, requestId: 'n1/2' } },
    ],
    [
      'is no matter for a standalone migration',
      {},
      (one) => {
        held(one);
        takeRequest(one, { ...second, standalone: true });
      },
      { do: 'grant', request: { ...second, standalone: true } },
    ],
    [
      'that was lost is given to nobody new before its holders can have said so',
      unsure,
      (one) => takeRequest(one, first),
      { do: 'check-holders' },
    ],
    [
      'but to those who hold it already',
      unsure,
      (one) => takeRequest(one, { ...first, isHeld: true }),
      { do: 'grant', request: { ...first, isHeld: true } },
    ],
    [
      'waits for its holder, however long',
      {},
      (one) => held(one),
      { do: 'wait', untilMs: Infinity },
    ],
    [
      'ends when nobody has needed it for a minute',
      {},
      (one) => {
        held(one);
        takeRelease(one, first, nowMs - 60_000);
      },
      { do: 'end' },
    ],
  ])('%s', (_situation, more, change, expected) => {
    const state = new GroupState({ group: 'kv', ...more }, nowMs);
    change(state);
    expect(nextAction(state, nowMs)).toEqual(expected);
  });
});

test.each([
  [true, true, 'grant'],
  [true, false, 'check-holders'],
  [false, true, 'check-holders'],
])(
  'holder only rejoining: %s, requester may pass it: %s, leads to %s [AVAIL-1]',
  (isRejoining, passesRejoining, action) => {
    const state = new GroupState({ group: 'kv', isUnsure: false }, nowMs);
    grant(state, { ...first, isRejoining }, nowMs);
    takeRequest(state, { ...second, passesRejoining });
    expect(nextAction(state, nowMs).do).toBe(action);
  },
);
