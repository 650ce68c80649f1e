/** A whole cluster is migrated, and must keep its quorum. */
import { planOf, reachable, smallerPlans } from './plan.ts';
import { simulateAvailability } from './simulate-availability.ts';

export const availability = { planOf, run: simulateAvailability, smallerPlans, reachable };
