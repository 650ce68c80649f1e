/** Who holds which part of a fleet, and what each form of a resume lifts [OPS-16]. */
import { expect, test } from 'vitest';

import type { ResumeForm } from '../../../core/situation/commands.ts';
import { situationTexts } from '../../../core/situation/sentences.ts';
import type { FleetStatus } from '../../../workflows/messages.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { Setting } from './scripted-fleet.ts';

const { readSituation } = await import('../../../client/resume/read-situation.ts');
const { needsSituation } = await import('../../../client/resume/source-facts.ts');
const { fleetView } = await import('../../../core/view/fleet-view.ts');
const { Resuming } = await import('../rollout/resuming.ts');

const [run, cluster, member] = ['fleet/prod', 'cluster/c1', 'replica/c1/n1'];
const stop = { by: 'ann', reason: 'errors' };
const pause = { by: 'bob', reason: 'repairing the disk' };

/** Runs a fleet until its first node is down. */
async function withNodeDown() {
  const fleet = await openFleet({ finalize: 'per-cluster' });
  const client = new Resuming(fleet.server, fleet.control);
  fleet.rollOut('fleet');
  await fleet.after('c1/n1 fence');
  const situation = async (name = run) => {
    const found = await fleet.during(client.situation(name));
    if (found === null) throw new Error(`${name} has no situation`);
    return { ...found, authors: found.holds.map(({ by }) => by) };
  };
  const send = async (name: string, form: ResumeForm) =>
    (await fleet.during(client.send(name, form))).resumed;
  /** Two people each run the printed command. @returns what each has done */
  const followTwice = async (name = run) => {
    const { next } = await situation(name);
    if (next === null) throw new Error('no command is printed');
    const first = await send(next.subject, next);
    await fleet.pass(minuteMs);
    const second = await send(next.subject, next);
    await fleet.pass(minuteMs);
    return [first?.did, second?.did];
  };
  return { fleet, client, situation, send, followTwice };
}

test.for([
  [cluster, 'lost'],
  [cluster, 'terminated'],
  [member, 'lost'],
  [member, 'terminated'],
] as const)(
  'the pause of %s stays in force when a stopped fleet that was %s is continued and its stop is lifted',
  async ([paused, cause]) => {
    const { fleet, situation, followTwice } = await withNodeDown();
    await fleet.request(paused, 'pause', pause);
    await fleet.request(run, 'stop', stop);
    await fleet.pass(minuteMs);
    const held = { authors: ['ann', 'bob'], down: ['c1/n1'] };
    for (const name of [run, cluster, member]) expect(await situation(name)).toMatchObject(held);
    if (cause === 'lost') fleet.server.loseAll();
    else fleet.server.terminate(run);
    for (const name of [run, cluster, member]) expect(await situation(name)).toMatchObject(held);

    expect(await followTwice(member)).toEqual(['continued', 'nothing']);
    expect(await situation()).toMatchObject(held);
    expect(await followTwice()).toEqual(['resumed', 'nothing']);
    await fleet.pass(10 * minuteMs);
    const left = await situation();
    expect(left).toMatchObject({ holds: [{ subject: paused, ...pause }], down: ['c1/n1'] });
    expect(fleet.did('start')).toEqual([]);
    expect(fleet.control.notifications.map(({ text }) => text).join()).toContain(
      left.next?.command,
    );
    for (const name of [run, cluster, member])
      expect((await situation(name)).startedMs).toBeLessThan(fleet.world.nowMs - 15 * minuteMs);
    expect(await followTwice()).toEqual(['resumed', 'nothing']);
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.status(run)?.effect?.downtimeMs).toBeGreaterThan(15 * minuteMs);
  },
);

test('two people who continue a stopped fleet at once both learn that it stays stopped', async () => {
  const { fleet, client, situation } = await withNodeDown();
  await fleet.request(run, 'stop', stop);
  await fleet.pass(minuteMs);
  fleet.server.loseAll();
  const both = [run, member].map((name) => client.send(name, { ifInterrupted: true }));
  const answers = (await fleet.during(Promise.all(both))).map(({ resumed }) => resumed);
  expect(new Set(answers.map((one) => one?.did))).toEqual(new Set(['continued', 'nothing']));
  for (const one of answers) expect(one).toMatchObject({ holds: [stop], down: ['c1/n1'] });
  await fleet.pass(minuteMs);
  expect((await situation()).authors).toEqual(['ann']);
});

test.for([run, cluster, member])(
  'lifting the pause of %s is refused if the fleet has been stopped since',
  async (name) => {
    const { fleet, situation, send } = await withNodeDown();
    await fleet.request(name, 'pause', pause);
    const { lift = [] } = (await situation(name)).next ?? {};
    await fleet.request(run, 'stop', stop);
    await fleet.pass(minuteMs);
    await expect(send(name, { lift })).rejects.toThrow('ann stopped');
    // The workflow refuses it too, as it must if the other hold overtakes the client's check.
    await fleet.request(name, 'pause', { by: 'eve' });
    await expect(fleet.request(name, 'resume', { lift })).rejects.toThrow(/ann stopped|eve paused/);
    await fleet.pass(minuteMs);
    expect(await send(run, {})).toMatchObject({ lifted: [], holds: [stop, { by: 'eve' }, pause] });
    for (const held of new Set([run, name])) await fleet.lift(held);
    expect(await fleet.ends(run)).toBe('finalized');
  },
);

test('a resumed fleet refuses a lift until it has read its emergency stop from the store', async () => {
  const { fleet } = await withNodeDown();
  await fleet.request(run, 'stop', stop);
  fleet.server.terminate(run);
  fleet.control.storeDownUntilMs = Infinity;
  await fleet.resume(run);
  await fleet.pass(minuteMs);
  await expect(fleet.request(run, 'resume', { lift: [] })).rejects.toThrow('still reading');
});

test.for(['stop', 'pause'])(
  'a restarted fleet that cannot read the store shows a new %s, but advises no command to lift it',
  async (hold) => {
    const { fleet, client } = await withNodeDown();
    fleet.server.terminate(run);
    fleet.control.storeDownUntilMs = Infinity;
    fleet.rollOut('fleet');
    await fleet.pass(minuteMs);
    await fleet.request(run, hold, stop);
    const report = { run: 'running', status: fleet.status(run) as FleetStatus };
    expect(fleetView(report).next).toBeNull();
    const running = {
      workflowId: run,
      id: report.status.rolloutId,
      accounts: report.status.accounts,
    };
    const situation = await fleet.during(readSituation(client.sources, running));
    expect(fleetView({ ...report, situation })).toMatchObject({
      waiting: { reason: expect.stringMatching(/(stopped|paused) it.*control store/) },
      next: null,
    });
  },
);

test.for(['stop', 'pause'])(
  'a resumed fleet shows its %s even before it has found its clusters again',
  async (request) => {
    const { fleet, client, send } = await withNodeDown();
    await fleet.request(run, request, stop);
    await fleet.request(cluster, 'pause', pause);
    await fleet.pass(minuteMs);
    fleet.server.loseAll();
    await fleet.resume(run);
    await fleet.until(() => fleet.status(run)?.waiting != null);
    const status = fleet.status(run);
    const accounts = status?.accounts ?? [];
    expect([accounts[0]?.holds, needsSituation(accounts, status)]).toEqual([undefined, true]);
    const running = { workflowId: run, id: 'r1', accounts };
    const { next, ...shown } = await fleet.during(readSituation(client.sources, running));
    expect(shown).toMatchObject({ holds: [stop, pause], down: ['c1/n1'] });
    await fleet.pass(minuteMs);
    expect(await send(run, next ?? {})).toMatchObject({ lifted: [stop], holds: [pause] });
  },
);

test('a cluster’s pause is still stored after its fleet’s stop was lifted', async () => {
  const { fleet, situation, followTwice } = await withNodeDown();
  await fleet.request(run, 'stop', stop);
  await fleet.request(cluster, 'pause', pause);
  await followTwice();
  fleet.server.loseAll();
  await followTwice();
  expect((await situation(cluster)).authors).toEqual(['bob']);
});

test.for([cluster, member])(
  'the status reports an abandon of %s first, even after Temporal’s database is lost [AUTH-1]',
  async (name) => {
    const { fleet, situation } = await withNodeDown();
    await fleet.request(name, 'abandon', { by: 'eve', reason: 'wrong target' });
    await fleet.pass(minuteMs);
    // The resume of a running fleet leaves its abandoned parts.
    expect((await situation()).approval).toBeNull();
    expect((await situation(name)).approval).toBe('it was abandoned');
    fleet.server.loseAll();
    for (const asked of [run, cluster, member]) {
      const found = await situation(asked);
      expect(situationTexts(found)[0]).toMatch(/^eve abandoned .*: wrong target/);
      expect(found.approval).toContain('abandoned');
    }
  },
);

test.for([run, cluster])(
  'an abandon of the paused %s takes effect at once, and the status lists the pause once',
  async (name) => {
    const { fleet, situation, send, followTwice } = await withNodeDown();
    await fleet.after('c1/n2 probe');
    await fleet.request(name, 'pause', pause);
    await fleet.pass(minuteMs);
    expect(await fleet.request(name, 'abandon')).toMatchObject({ paused: false });
    await fleet.pass(minuteMs);
    const { holds, next } = await situation(name);
    expect(holds.map(({ kind, subject }) => `${kind} ${subject}`)).toEqual([
      `abandoned ${name}`,
      `paused ${name}`,
    ]);
    expect((await situation(run)).holds).toEqual(holds);
    expect(await send(name, { ...next })).toMatchObject({ holds: [{ subject: name }] });
    await fleet.pass(minuteMs);
    await followTwice(name);
    expect(await fleet.ends(run)).toBe('finalized');
  },
);

test.for(['a cluster was terminated twice', 'a member was abandoned'])(
  'if %s, the printed command continues only that part of the fleet',
  async (what) => {
    const { fleet, followTwice } = await withNodeDown();
    if (what.includes('member')) await fleet.request(member, 'abandon');
    else {
      fleet.server.terminate(cluster);
      await fleet.pass(minuteMs);
      fleet.server.terminate(cluster);
    }
    await fleet.pass(minuteMs);
    expect(await followTwice()).toEqual(['continued', 'nothing']);
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.audited(run)).not.toContain('resume');
  },
);

test('an abandoned or interrupted run refuses the wrong form of resume, and names the right command', async () => {
  const { fleet, send } = await withNodeDown();
  await fleet.request(member, 'abandon', pause);
  await fleet.pass(minuteMs);
  await expect(send(member, {})).rejects.toThrow(/bob abandoned it.*resume c1\/n1 --lift \w{8}/);
  const lost = await withNodeDown();
  lost.fleet.server.terminate(member);
  expect(await lost.send(member, {})).toMatchObject({ did: 'nothing' });
  lost.fleet.server.loseAll();
  await expect(lost.send(run, { lift: [] })).rejects.toThrow(/must be running.*--if-interrupted/);
});

test('a failed cluster that is resumed and then paused while it waits for a slot stays paused when the slot is free', async () => {
  const fleet = await openFleet({
    clusters: 2,
    finalize: 'per-cluster',
    onFailure: 'hold',
    waves: [{ clusters: '100%' }],
    concurrency: { clusters: 1 },
    failureBudget: 1,
  });
  fleet.break('probe c1/n1');
  fleet.node('c2/n2').downUntilMs = Infinity;
  fleet.rollOut('fleet');
  await fleet.waits('cluster/c2', 'health');
  fleet.repair();
  await fleet.request(run, 'resume');
  await fleet.pass(minuteMs);
  await fleet.request(cluster, 'pause', pause);
  fleet.node('c2/n2').downUntilMs = 0;
  expect(await fleet.ends('cluster/c2')).toBe('finalized');
  await fleet.pass(10 * minuteMs);
  expect(fleet.did('probe')).not.toContain('c1/n1');
  const client = new Resuming(fleet.server, fleet.control);
  const { holds, next } = (await fleet.during(client.situation(run))) ?? {};
  expect(holds).toMatchObject([{ subject: cluster, ...pause }]);
  await fleet.during(client.send(cluster, next ?? {}));
  await fleet.until(() => fleet.did('probe').includes('c1/n1'));
});

test('a paused cluster keeps its stopped node down, even if that member is resumed directly', async () => {
  const { fleet, situation } = await withNodeDown();
  await fleet.request(cluster, 'pause', pause);
  await fleet.pass(5_000);
  await fleet.request(member, 'resume');
  await fleet.pass(minuteMs);
  expect(fleet.status(member)).toMatchObject({ paused: true, waiting: { kind: 'paused' } });
  for (const name of [run, cluster])
    expect(await situation(name)).toMatchObject({ authors: ['bob'], down: ['c1/n1'] });
});

test.for([
  ['an operator’s request', {}, false],
  ['a deadline', { deadlineSeconds: 60 }, false],
  ['a deadline, under a new workflow', { deadlineSeconds: 60 }, true],
  ['a window’s end', { windows: [{ from: '00:00', to: '00:01' }], atWindowEnd: 'restart' }, false],
] satisfies [string, Setting, boolean][])(
  'a rollback that is caused by %s does not start a node whose migration an operator has paused',
  async ([cause, policy, isLost]) => {
    const fleet = await openFleet(policy);
    fleet.rollOut('cluster');
    await fleet.after('c1/n1 fence');
    await fleet.request(member, 'pause', pause);
    if (cause.endsWith('request')) await fleet.request(cluster, 'rollback');
    await fleet.pass(5_000);
    if (isLost) fleet.server.loseAll();
    await fleet.pass(minuteMs);
    if (isLost) await fleet.resume(cluster);
    await fleet.pass(20 * minuteMs);
    expect(fleet.node('c1/n1').isStopped).toBe(true);
    const client = new Resuming(fleet.server, fleet.control);
    const { next, down } = (await fleet.during(client.situation(cluster))) ?? {};
    expect([next?.subject, down]).toEqual([member, ['c1/n1']]);
    expect(fleet.control.notifications.at(-1)?.text).toContain(next?.command);
    await fleet.during(client.send(member, next ?? {}));
    expect(await fleet.ends(member)).toBe('rolled-back');
  },
);

test.for(['c1/n1 probe', 'c1/n1 fence'])(
  'a pause after %s is not notified again when it is lifted [OPS-18]',
  async (step) => {
    const fleet = await openFleet();
    fleet.rollOut('cluster');
    await fleet.after(step);
    await fleet.request(cluster, 'pause', pause);
    await fleet.pass(10 * minuteMs);
    await fleet.lift(cluster);
    await fleet.waits(cluster, 'soak');
    expect(fleet.control.notifications.filter(({ text }) => text.includes('paused'))).toMatchObject(
      [{ text: expect.stringContaining('bob paused it') }],
    );
  },
);
