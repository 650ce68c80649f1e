/** What a run makes of the agent's look at a started node. */
import { expect, test } from 'vitest';

import type { StepAnswer } from '../../../activities/contract.ts';
import type { Sighting } from '../../../core/migration/step-facts.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import { adding, answering, refusingOnce } from './agent-answers.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const run = 'replica/c1/n1';

function probesSee(fleet: ScriptedFleet, seen: Sighting): void {
  answering(fleet, /^probe(-back)?$/, async (real) => {
    const answer = await real();
    const result = answer['result'] as StepAnswer['result'];
    return { ...answer, result: { ...result, info: { ...result.info, seen } } };
  });
}

const statusOf = (fleet: ScriptedFleet): MigrationStatus => fleet.status(run) as MigrationStatus;

const unseen = (fleet: ScriptedFleet): string[] =>
  statusOf(fleet).findings.flatMap(({ check, measured }) =>
    check === 'node seen' ? measured : [],
  );

test('no status says that the node runs until something shows it [SITE-18] [SITE-19]', async () => {
  const fleet = await openFleet();
  probesSee(fleet, 'nothing');
  const reason = await fleet.waits(
    fleet.migrate('c1/n1', { soakSeconds: 3600, probeEverySeconds: 60 }),
    'soak',
  );
  expect(reason).toMatch(/^the target soaks .*nothing shows that the node runs$/);
  expect(statusOf(fleet).waiting?.remedy).toMatch(/^start the node/);
  expect(unseen(fleet)).toEqual([expect.stringContaining('whether the node runs:')]);
  answering(fleet, 'checkSoak', adding({ seen: 'member' }));
  await fleet.pass(5 * minuteMs);
  expect(await fleet.waits(run, 'soak')).toMatch(/^the replica runs on the target/);
  expect(unseen(fleet)).toEqual([]);
});

test('a resumed run takes what the agent has seen from the record [SITE-18]', async () => {
  const fleet = await openFleet();
  const policy = { soakSeconds: 3600 };
  await fleet.waits(fleet.migrate('c1/n1', policy), 'soak');
  fleet.server.terminate(run);
  answering(fleet, /./, async (real) => {
    const answer = await real();
    const view = answer?.['view'] as object | undefined;
    return view ? { ...answer, view: { ...view, seen: 'nothing' } } : answer;
  });
  const reason = await fleet.waits(fleet.migrate('c1/n1', policy), 'soak');
  expect(reason).toContain('nothing shows that the node runs');
});

test('the status of a rollback says what the agent has not seen [SITE-18]', async () => {
  const fleet = await openFleet();
  probesSee(fleet, 'node');
  expect(await fleet.waits(fleet.migrate('c1/n1'), 'finalize')).toContain('cannot see');
  await fleet.request(run, 'rollback');
  expect(await fleet.ends(run)).toBe('rolled-back');
  expect(unseen(fleet)).toEqual([expect.stringContaining('on the intended copy')]);
});

test('a node that was stopped for its wrong state waits for an operator, who is notified [SITE-18]', async () => {
  const fleet = await openFleet();
  const starts = answering(fleet, /^start(-back)?$/, refusingOnce('start.wrong-state'));
  await fleet.waits(fleet.migrate('c1/n1', { finalize: 'auto' }), 'failed');
  await fleet.pass(30 * minuteMs);
  expect(starts).toHaveLength(1);
  expect(fleet.notified).toEqual([`${run} failed`]);
  await fleet.request(run, 'resume');
  expect(await fleet.ends(run)).toBe('finalized');
});
