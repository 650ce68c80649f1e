/** A quick step shares the activity of the step before it. */
import { rename } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import { recordStore } from '../../../activities/agent-context.ts';
import type { StepRequest } from '../../../activities/contract.ts';
import { stepAndFollower } from '../../../activities/step-runner/following-step.ts';
import { contractVersion } from '../../../core/ids.ts';
import { isStepPhase, type Phase } from '../../../core/phases.ts';
import { pauseLocally } from '../../../storage/binding/migration/local-pause.ts';
import { writeControl } from '../../../storage/binding/record/control-file.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { nodeFileLayer as disk } from '../../../storage/files/node-file-layer.ts';
import { scratch } from '../../storage/families/hashicorp/raft-directories.ts';
import { attemptOf, replica } from './machine-driver.ts';
import { driveTo, vaultAt } from './vault-machine.ts';

async function machineAt(phase: Phase) {
  const vault = vaultAt(await scratch());
  await vault.install(disk);
  const driver = await driveTo(vault.driverOn(disk), phase);
  const { context } = driver;
  const next = () => {
    const { view, step } = driver.memory;
    const named = view?.phase ?? 'ended';
    if (!isStepPhase(named)) throw new Error(`${named} is no step`);
    const { agentId } = context;
    const request: StepRequest = {
      contractVersion,
      agentId,
      replica,
      migrationId: 'm1',
      lease: view?.lease ?? 0,
      step: step + 1,
      mayContinue: true,
    };
    return { phase: named, request, attempt: attemptOf(1) };
  };
  const run = async (call = next()) => {
    const answer = await stepAndFollower(context, call);
    driver.memory = { view: answer.view, step: answer.view.step, ended: false };
    return answer;
  };
  return { ...vault, driver, next, run, store: recordStore(context, { replica }) };
}

type Machine = Awaited<ReturnType<typeof machineAt>>;

describe('a quick step [OPS-5]', () => {
  test('a quick step runs in the previous step’s activity, but gets its own journal entries', async () => {
    const { driver, run, store } = await machineAt('stop');
    const activities: string[] = [];
    while (driver.memory.view?.phase !== 'soak') {
      const { result, follower } = await run();
      activities.push(follower ? `${result.did} ${follower.result.did}` : result.did);
    }
    const pairs =
      'stop fence,stop-again look,copy publish,validate digest-again,swap,repoint admit';
    expect(activities.join()).toBe(`${pairs},start,probe`);
    const lines = await readJournal(disk, store.directory.journal);
    for (const name of ['begin', 'finish']) {
      const steps = lines.filter(({ event }) => event === name).map(({ step }) => step);
      expect(steps).toEqual(activities.join(' ').split(' '));
    }
    const { results = [] } = (await store.read())?.migration ?? {};
    expect(results.find(({ did }) => did === 'digest-again')?.info['readBy']).toBe('validate');
  });

  test('a retry of an activity that ran two steps returns both recorded results and changes nothing', async () => {
    const { next, run, store } = await machineAt('copy');
    const call = next();
    const first = await run(call);
    const before = await store.read();
    expect(await run({ ...call, attempt: attemptOf(2) })).toEqual(first);
    expect(await store.read()).toEqual(before);
  });

  test('an activity runs only one step for a workflow of an earlier release', async () => {
    const { next, run } = await machineAt('copy');
    const { request, ...call } = next();
    const { mayContinue: _new, ...earlier } = request;
    const { view } = await run({ ...call, request: earlier });
    expect(view).toMatchObject({ phase: 'publish', step: request.step });
  });

  const order = { lease: 1, version: 1 };
  test.each([
    {
      what: 'a pause',
      hold: ({ store }: Machine) =>
        writeControl(store, { order, paused: true, bytesPerSecond: null }),
    },
    {
      what: 'a local pause [OPS-19]',
      hold: ({ store }: Machine) => pauseLocally(store, { by: 'me', reason: 'repair' }),
    },
  ])('after $what during one step, the activity does not begin the next', async ({ hold }) => {
    const machine = await machineAt('repoint');
    const call = machine.next();
    await machine.driver.perform(await machine.driver.next());
    await hold(machine);
    const answer = await machine.run(call);
    expect(answer.follower).toBeUndefined();
    expect(await machine.store.read()).toMatchObject({
      token: { step: call.request.step },
      migration: { phase: 'admit' },
    });
  });

  test('a quick step that fails is retried in its own activity, with an unused step number', async () => {
    const { next, run, root } = await machineAt('repoint');
    const call = next();
    const { mayContinue: _later, ...alone } = call.request;
    await run({ ...call, request: alone });
    await rename(`${root}/data`, `${root}/away`);
    expect(await run(call)).not.toHaveProperty('follower');
    expect(next()).toMatchObject({ phase: 'admit', request: { step: call.request.step + 2 } });
    await expect(run()).rejects.toHaveProperty('code');
    await rename(`${root}/away`, `${root}/data`);
    expect((await run({ ...next(), attempt: attemptOf(2) })).result).toMatchObject({
      did: 'admit',
      outcome: 'done',
    });
  });
});
