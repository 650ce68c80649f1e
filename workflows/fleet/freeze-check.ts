/**
 * Before a fleet gives a cluster a slot, it asks the control store which clusters are frozen
 * (OPS-21). Each cluster asks again before it touches a member, so this only keeps the slots free.
 */
import { freezesFreshMs } from '../../core/migration/freezes.ts';
import { untilStored } from '../shared/audit-log.ts';
import { pollForLift, readFreezes } from '../shared/freezes.ts';
import { waitsForLift } from './frozen.ts';
import type { FleetAction } from './next-action.ts';
import type { FleetState } from './state.ts';

/** One question serves all clusters that have not begun, so a fleet can afford to ask often. */
const longestPollMs = 60_000;

const dependent: readonly FleetAction['do'][] = ['begin', 'begin-second-step', 'skip-frozen'];

export class FreezeCheck {
  readonly #state: FleetState;
  #askedMs = -Infinity;
  #isAsking = false;

  constructor(state: FleetState) {
    this.#state = state;
  }

  /** Whether the action has to wait for the store's answer, which raises `news`. */
  delays(action: FleetAction): boolean {
    if (!dependent.includes(action.do)) return false;
    if (Date.now() < this.#askedMs + freezesFreshMs) return false;
    // Outside the loop, so that a cluster with a node down does not wait for the store.
    void this.#ask();
    return true;
  }

  /** Runs until the workflow ends. */
  watchForLift(): Promise<never> {
    const isWaiting = (): boolean => waitsForLift(this.#state, Date.now());
    return pollForLift(isWaiting, () => this.#ask(), longestPollMs);
  }

  async #ask(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const state = this.#state;
    const { rolloutId, snapshot } = state.request;
    const askedMs = Date.now();
    const freezes = await untilStored(state, () => readFreezes(rolloutId, { snapshot }));
    if (freezes.length > 0) state.freezes = freezes;
    else delete state.freezes;
    this.#askedMs = askedMs;
    this.#isAsking = false;
    state.news += 1;
  }
}
