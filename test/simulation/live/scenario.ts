/** A replica in the storage host is migrated while its node writes. */
import { planOf, reachable, smallerPlans } from './plan.ts';
import { simulateLive } from './simulate-live.ts';

export const live = { planOf, run: simulateLive, smallerPlans, reachable };
