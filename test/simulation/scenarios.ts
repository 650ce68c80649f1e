/** A kind of simulation, which makes a plan from a seed, runs the plan, and can shrink it. */
import { availability } from './availability/scenario.ts';
import { live } from './live/scenario.ts';
import { faultKinds, planOf, smallerPlans, stoppedPhases } from './replica/plan.ts';
import { simulateReplica } from './replica/simulate-replica.ts';
import * as rollout from './rollout/plan.ts';
import { simulateRollout } from './rollout/simulate-rollout.ts';
import { year } from './rollout/year.ts';
import { servers } from './servers/scenario.ts';
import type { World } from './world.ts';

export interface Scenario<Plan extends { readonly seed: number }> {
  planOf(seed: number): Plan;
  run(world: World, plan: Plan): Promise<void>;
  smallerPlans(plan: Plan): Plan[];
  /** What enough seeds should add to `World.reached`. */
  readonly reachable: readonly string[];
}

export type AnyScenario = Scenario<{ readonly seed: number }>;

export const scenarios: Readonly<Record<string, AnyScenario>> = {
  availability,
  live,
  servers,
  year,
  stopped: {
    planOf,
    run: simulateReplica,
    smallerPlans,
    reachable: [
      ...stoppedPhases.map((phase) => `phase ${phase}`),
      ...faultKinds.map((kind) => `fault ${kind}`),
      ...['source', 'target'].map((side) => `in memory: ${side}`),
      'a machine goes back in time',
      ...['resume', 'rollback', 'accept'].map((verb) => `a loss is offered, and next is ${verb}`),
    ],
  },
  cluster: {
    planOf: (seed) => rollout.planOf(seed, 'cluster'),
    run: simulateRollout,
    smallerPlans: rollout.smallerPlans,
    reachable: rollout.reachableIn('cluster'),
  },
  fleet: {
    planOf: (seed) => rollout.planOf(seed, 'fleet'),
    run: simulateRollout,
    smallerPlans: rollout.smallerPlans,
    reachable: rollout.reachableIn('fleet'),
  },
};
