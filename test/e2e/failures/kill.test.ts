import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import type { KillableFleet, Victim } from '../../soak/fleet/killable-fleet.ts';
import {
  endSubject,
  holdSubject,
  partOf,
  startSubjects,
  type PhaseSubject,
  type Way,
} from '../../soak/phase-subjects.ts';

/** Each row has a fleet of its own, which limits the number of agents that run at once. */
const ways: readonly (readonly Way[])[] = [
  ['forward', 'rollback'],
  ...(isLong ? [['reversal'] as const] : []),
];

/** In the gate, simulation/stopped kills agents in any phase, and interrupted-copy a real one. */
const killed = ['control', 'server', ...(isExhaustive ? ['agent' as const] : [])] as const;

describe.skipIf(missing('temporal')).each(ways)('kill -9 at every phase boundary, %s', (...of) => {
  let fleet: KillableFleet;
  let subjects: readonly PhaseSubject[];

  beforeAll(async () => {
    ({ fleet, subjects } = await startSubjects(process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '', of));
  });

  afterAll(() => fleet?.close());

  test.each(killed)(
    'of the %s, with a replica in each phase of its part: each ends as without [OPS-1] [CUT-5] [I9]',
    { timeout: timeLimits.journey },
    async (who) => {
      const held = await Promise.all(partOf(subjects, killed.indexOf(who)).map(holdSubject));
      const victims: readonly Victim[] = who === 'agent' ? fleet.machines : [who];
      await Promise.all(victims.map((victim) => fleet.kill(victim)));
      for (const { subject, barrier } of held) {
        expect((await subject.replica.store.read())?.migration?.phase).toBe(subject.phase);
        await barrier.release();
      }
      await Promise.all(victims.map((victim) => fleet.restart(victim)));
      await Promise.all(held.map(endSubject));
    },
  );
});
