/**
 * Lets a test script the real workflows on the simulator's Temporal and clock. It replaces
 * modules and timers for the whole process, so a test file loads other code of the product only
 * by `import()`.
 */
import { register } from 'node:module';

import { useVirtualTime } from '../boundaries/timers.ts';
import type { ScriptedFleet, Setting } from './scripted-fleet.ts';

register('../boundaries/replace-modules.js', import.meta.url);
const loaded = await import('./scripted-fleet.ts');
useVirtualTime();

export const minuteMs = 60_000;

export async function openFleet(setting: Setting = {}): Promise<ScriptedFleet> {
  const fleet = new loaded.ScriptedFleet(setting);
  await fleet.during(fleet.agents.start());
  return fleet;
}
