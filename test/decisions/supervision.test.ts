/** A stop and a start count only by their effect. stories.ts explains the tables. */
import { once } from 'node:events';

import type { AgentContext } from '../../activities/agent-context.ts';
import type { Supervision } from '../../activities/server/site.ts';
import { events } from './events.ts';
import { Machine } from './machine.ts';
import { fails, goesTo, recordsNothing, refuses, succeeds } from './outcomes.ts';
import { storiesOn } from './stories.ts';

/** Its unit is simulated. */
class UnitMachine extends Machine {
  fault: 'stray' | 'loop' | 'inactive' | null = null;

  override get context(): AgentContext {
    const stray = async () =>
      this.fault === 'stray' ? { pid: 7, state: 'u is failed', command: 'kill 7' } : null;
    const supervision: Supervision = {
      beforeStop: async () => stray,
      stray,
      untilLooping: async (_node, signal) => {
        if (this.fault !== 'loop') await once(signal, 'abort');
        return 'u restarts in a loop';
      },
      untilActive: async () => (this.fault === 'inactive' ? 'u is inactive' : null),
    };
    const sites = { find: async () => null, startUnits: async () => [], supervision };
    return { ...super.context, sites };
  }
}

const having = (fault: UnitMachine['fault']) => (machine: UnitMachine) =>
  Object.assign(machine, { fault, hasOtherState: true });

const stories = storiesOn((root) => new UnitMachine(root, {}), {
  ...events,
  'the server outlives its unit': having('stray'),
  'the process is ended': having(null),
  'the unit loops': having('loop'),
  'the unit is inactive': having('inactive'),
  'the probe hangs': ({ world }) => (world.hooks = { probe: { exec: ['sleep', 'infinity'] } }),
});

const stillRuns = refuses('site.still-running', 'process 7');

stories('a stop that leaves the server running [SITE-13]', {
  'at stop, the server outlives its unit, stop': [fails('site.still-running'), recordsNothing],
  'at stop, the server outlives its unit, stop fails, the process is ended, stop': goesTo('fence'),
  'at soak, rollback, the server outlives its unit, rollback-stop': stillRuns,
});

stories('a start that the unit does not confirm [SITE-14]', {
  'at stop, rollback, at start-back, the server outlives its unit, start-back': stillRuns,
  'at stop, rollback, at probe-back, the server outlives its unit, probe-back': stillRuns,
  'at stop, rollback, at probe-back, the unit is inactive, probe-back': fails(
    'hook.failed',
    'u is inactive',
  ),
  'at stop, rollback, probe-back': succeeds,
  'at probe, the probe hangs, the unit loops, probe': fails('hook.failed', 'in a loop'),
});
