/** As open-fleet.ts, for a rollout that runs alone. It loads no agent, and so takes less time. */
import { register } from 'node:module';

import { useVirtualTime } from '../boundaries/timers.ts';
import type { LoneRollout } from './lone-rollout.ts';

register('../boundaries/replace-modules.js', import.meta.url);
const loaded = await import('./lone-rollout.ts');
useVirtualTime();

export function openRollout(): LoneRollout {
  return new loaded.LoneRollout();
}
