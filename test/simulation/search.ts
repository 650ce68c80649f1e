/** Runs plans, and shrinks those that fail. */
import { readFileSync } from 'node:fs';

import { messageOf } from '../../core/errors.ts';
import { scenarios, type AnyScenario } from './scenarios.ts';
import { World } from './world.ts';

type Plan = ReturnType<AnyScenario['planOf']>;

export interface KeptRun {
  readonly scenario: string;
  readonly plan: Plan;
}

export function runKept(file: string): Promise<World> {
  const { scenario, plan } = JSON.parse(readFileSync(file, 'utf8')) as KeptRun;
  return runPlan(scenarios[scenario] as AnyScenario, plan);
}

/** @param name as in chosen-runs.ts */
export function runNamed(name: string): Promise<World> {
  const [kind = '', seed] = name.split(' ');
  const scenario = scenarios[kind];
  if (scenario === undefined) return runKept(`test/simulation/${name}`);
  return runPlan(scenario, scenario.planOf(Number(seed)));
}

/** @returns the world at the end, with its trace and any violation */
export async function runPlan(scenario: AnyScenario, plan: Plan): Promise<World> {
  const world = new World(plan.seed);
  const lost = (error: unknown) => {
    const text = error instanceof Error ? (error.stack ?? error.message) : messageOf(error);
    world.violate('a promise is rejected and nobody handles it', text);
  };
  World.current = world;
  process.on('unhandledRejection', lost);
  try {
    await scenario.run(world, plan);
  } finally {
    process.off('unhandledRejection', lost);
  }
  return world;
}

/** The smallest plan found that fails the same check. */
export async function shrink(scenario: AnyScenario, plan: Plan, check: string): Promise<Plan> {
  for (const smaller of scenario.smallerPlans(plan)) {
    const { violation } = await runPlan(scenario, smaller);
    if (violation?.check === check) return shrink(scenario, smaller, check);
  }
  return plan;
}
