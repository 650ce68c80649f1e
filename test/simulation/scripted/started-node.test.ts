/** How a run uses the agent's check of a started node. */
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

test('the status of a soak does not claim that the node runs until the agent has evidence of it [SITE-18] [SITE-19]', async () => {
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

test('a resumed migration learns from the record that the agent has not seen the node run [SITE-18]', async () => {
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

test('after a rollback, the status warns if the agent could not confirm which copy the node runs on [SITE-18]', async () => {
  const fleet = await openFleet();
  probesSee(fleet, 'node');
  expect(await fleet.waits(fleet.migrate('c1/n1'), 'finalize')).toContain('cannot see');
  await fleet.request(run, 'rollback');
  expect(await fleet.ends(run)).toBe('rolled-back');
  expect(unseen(fleet)).toEqual([expect.stringContaining('on the intended copy')]);
});

test('a node that the agent stopped for starting with the wrong state stays down until an operator resumes, and one notification is sent [SITE-18]', async () => {
  const fleet = await openFleet();
  const starts = answering(fleet, /^start(-back)?$/, refusingOnce('start.wrong-state'));
  await fleet.waits(fleet.migrate('c1/n1', { finalize: 'auto' }), 'failed');
  await fleet.pass(30 * minuteMs);
  expect(starts).toHaveLength(1);
  expect(fleet.notified).toEqual([`${run} failed`]);
  await fleet.request(run, 'resume');
  expect(await fleet.ends(run)).toBe('finalized');
});
