import type { Scenario } from '../scenarios.ts';
import { fates, planOf, type Plan } from './plan.ts';
import { ServerSimulation } from './simulate-servers.ts';

export const servers: Scenario<Plan> = {
  planOf,
  run: (world, plan) => new ServerSimulation(world, plan).run(),
  smallerPlans: (plan) => (plan.hasLongHistories ? [{ ...plan, hasLongHistories: false }] : []),
  reachable: [
    ...fates.map((fate) => `a server ${fate}`),
    ...['cluster skip', 'orphans', 'cluster resume', 'resume'].map((name) => `command ${name}`),
  ],
};
