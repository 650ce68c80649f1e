import { rm } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { machineWith } from './in-place-machine.ts';
import { MachineDriver } from './machine-driver.ts';

// The source is removed, which only another read of it can notice.
test.each([
  { when: 'at once', next: 'swap' },
  { when: 'after a wait of the workflow', next: 'discard', hasWaited: true },
  { when: 'after a wait for the agent', next: 'discard', nowMs: 1000 },
  { when: 'after the clock was set back', next: 'discard', nowMs: -1 },
  { when: 'as a retry', next: 'discard', attempt: 2 },
  { when: 'after a failed step', next: 'discard', skipped: 1 },
])('digest-again $when leads to $next [CUT-7]', async ({ next, ...how }) => {
  const machine = await machineWith('local');
  const first = machine.driver({ input: machine.inputOf('m1', ['local', 'sqlite']) });
  while (first.memory.view?.phase !== 'digest-again') await first.perform(await first.next());
  await rm(`${machine.directory}.quorumshift-m1-source/log`, { recursive: true });

  const context = { ...first.context, now: () => new Date(how.nowMs ?? 0) };
  const driver = new MachineDriver(context, first.scenario, first.memory);
  const step = first.memory.step + 1 + (how.skipped ?? 0);
  const more = how.hasWaited ? {} : ({ followsValidation: true } as const);
  await driver.perform({ kind: 'step', phase: 'digest-again', lease: 1, step, more }, how.attempt);
  expect(driver.memory.view?.phase).toBe(next);
});
