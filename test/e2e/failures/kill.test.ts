import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { missing } from '../../setup/toolchain.ts';
import type { KillableFleet, Victim } from '../../soak/fleet/killable-fleet.ts';
import {
  endSubject,
  holdSubjects,
  partOf,
  startSubjects,
  type PhaseSubject,
  type Way,
} from '../../soak/phase-subjects.ts';

/**
 * Apart: who waits for a replica that is held here gives up in time, and asks an operator. The
 * reversal's phases by QUORUMSHIFT_LONG=1.
 */
const ways: readonly (readonly Way[])[] = [
  ['forward', 'rollback'],
  ...(isLong ? [['reversal'] as const] : []),
];

const killed = ['control', 'server', 'agent'] as const;

describe.skipIf(missing('temporal')).each(ways)('kill -9 at every phase boundary, %s', (...of) => {
  let fleet: KillableFleet;
  let subjects: readonly PhaseSubject[];

  beforeAll(async () => {
    ({ fleet, subjects } = await startSubjects(process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '', of));
  });

  afterAll(() => fleet?.close());

  test.each(killed)(
    'of the %s, with a replica in each phase of its part: each ends as without [OPS-1] [CUT-5] [I9]',
    { timeout: isLong ? 900_000 : 300_000 },
    async (who) => {
      const held = await holdSubjects(partOf(subjects, killed.indexOf(who)));
      const victims: readonly Victim[] = who === 'agent' ? fleet.machines : [who];
      await Promise.all(victims.map((victim) => fleet.kill(victim)));
      for (const { subject, hold } of held) {
        expect((await hold.read())?.migration?.phase).toBe(subject.phase);
        await hold.release();
      }
      await Promise.all(victims.map((victim) => fleet.restart(victim)));
      await Promise.all(held.map(endSubject));
    },
  );
});
