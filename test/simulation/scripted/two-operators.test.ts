/** Two people steer one rollout. Neither undoes a decision that they have not named [OPS-16]. */
import { describe, expect, test } from 'vitest';

import { keepRun, type RunWrite } from '../../../control/runs/stored-decisions.ts';
import type { ResumeForm } from '../../../core/situation/commands.ts';
import { storedRunQuery } from '../../../core/temporal/stored-run-query.ts';
import type { FleetStatus } from '../../../workflows/messages.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { Setting } from './scripted-fleet.ts';

const { Resuming } = await import('../rollout/resuming.ts');

const [run, cluster, member] = ['fleet/prod', 'cluster/c1', 'replica/c1/n1'];
const ann = { by: 'ann', reason: 'a repair' };
const oneAtATime: Setting = { waves: [{ clusters: '100%' }], concurrency: { clusters: 1 } };

async function twoOperators(setting: Setting = {}) {
  const fleet = await openFleet(setting);
  const bob = new Resuming(fleet.server, fleet.control, 'bob');
  const situation = async (name = run) =>
    (await fleet.during(bob.situation(name))) ?? expect.unreachable(`${name} has no situation`);
  const bobResumes = async (name: string, form: ResumeForm = {}) => {
    const { resumed } = await fleet.during(bob.send(name, form));
    await fleet.pass(10 * minuteMs);
    return resumed;
  };
  const bobFollows = async (name = run) => {
    const { next } = await situation(name);
    return bobResumes(next?.subject ?? expect.unreachable('no command is printed'), next ?? {});
  };
  const status = (): FleetStatus => fleet.status(run) as FleetStatus;
  fleet.rollOut('fleet');
  return { fleet, situation, bobResumes, bobFollows, status };
}

describe('a plain resume', () => {
  test('lifts neither an emergency stop nor the pause of a member under repair', async () => {
    const { fleet, bobResumes } = await twoOperators();
    await fleet.after('c1/n1 fence');
    await fleet.request(member, 'pause', ann);
    await fleet.request(run, 'stop', ann);
    await fleet.pass(minuteMs);
    for (const name of [run, cluster, member])
      expect(await bobResumes(name)).toMatchObject({
        lifted: [],
        holds: [{ kind: 'stopped' }, { kind: 'paused', subject: member }],
      });
    expect(fleet.node('c1/n1').isStopped).toBe(true);
  });

  test.for([run, cluster, member])('of %s lifts its caller’s pause, and no other', async (name) => {
    const { fleet, bobResumes } = await twoOperators();
    await fleet.after('c1/n1 fence');
    await fleet.request(name, 'pause', ann);
    await fleet.request(name, 'pause', { by: 'bob' });
    expect(await bobResumes(name)).toMatchObject({ lifted: [{ by: 'bob' }], holds: [ann] });
    expect(fleet.node('c1/n1').isStopped).toBe(true);
    await fleet.request(name, 'resume', ann);
    await fleet.after('c1/n1 probe');
  });

  test('leaves its caller’s own emergency stop', async () => {
    const { fleet, bobResumes } = await twoOperators();
    await fleet.after('c1/n1 probe');
    await fleet.request(run, 'stop', { by: 'bob' });
    expect(await bobResumes(run)).toMatchObject({ lifted: [], holds: [{ kind: 'stopped' }] });
    expect(fleet.did('stop')).toEqual(['c1/n1']);
  });

  test('that continues an interrupted fleet lifts its caller’s pause too', async () => {
    const { fleet, bobResumes } = await twoOperators();
    await fleet.after('c1/n1 probe');
    await fleet.request(run, 'pause', { by: 'bob' });
    fleet.server.loseAll();
    expect(await bobResumes(run)).toMatchObject({ did: 'continued', holds: [] });
    expect(fleet.did('probe')).toHaveLength(3);
  });
});

describe.for([
  ['the member', member, {}],
  ['its cluster', cluster, { member: 'n1' }],
] as const)('a member’s rollback that a person has requested of %s', ([, asked, more]) => {
  test.for([false, true])('stands until it is named (Temporal is lost: %s)', async (isLost) => {
    const { fleet, situation, bobResumes, bobFollows, status } = await twoOperators();
    await fleet.waits(run, 'finalize');
    await fleet.request(asked, 'rollback', { ...ann, ...more });
    await fleet.after('c1/n1 probe-back');
    await fleet.request(run, 'pause', { by: 'bob' });
    await fleet.pass(minuteMs);
    if (isLost) {
      fleet.server.loseAll();
      await bobFollows();
    }
    expect(await bobFollows()).toMatchObject({ lifted: [{ by: 'bob' }] });
    for (const name of [run, cluster]) await bobResumes(name);
    expect(fleet.did('stop')).toHaveLength(3);
    for (const name of [run, cluster])
      expect((await situation(name)).decided).toMatchObject([{ ...ann, subject: member }]);
    expect(status().waiting?.reason).toMatch(/^c1: n1: ann rolled it back/);
    expect(status().clusters[0]?.attention?.next).toBe('quorumshift cluster status c1');

    const { next } = await situation();
    expect(next).toMatchObject({ subject: cluster, approval: 'a person has rolled that back' });
    await expect(fleet.request(cluster, 'resume', { ...next, mayNotUndo: true })).rejects.toThrow(
      'rolled that back',
    );
    expect(await bobFollows()).toMatchObject({ undone: [ann] });
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2', 'c1/n3', 'c1/n1']);
  });
});

test('a store that was restored gets a member’s rollback again from the workflows', async () => {
  const { fleet, situation, bobFollows } = await twoOperators();
  await fleet.waits(run, 'finalize');
  await fleet.request(member, 'rollback', ann);
  await fleet.after('c1/n1 probe-back');
  await fleet.pass(minuteMs);
  fleet.control.decisions.clear();
  const write = fleet.server.runOf(cluster)?.query(storedRunQuery) as RunWrite;
  await fleet.during(keepRun(fleet.control.store, write));
  fleet.server.loseAll();
  await bobFollows();
  expect(fleet.did('stop')).toHaveLength(3);
  expect((await situation()).decided).toMatchObject([{ ...ann, subject: member }]);
});

test('a cluster whose members were all rolled back one by one survives a plain resume', async () => {
  const { fleet, situation, bobResumes } = await twoOperators({ clusters: 2 });
  await fleet.waits(run, 'finalize');
  for (const name of ['n1', 'n2', 'n3']) {
    await fleet.request(`replica/c1/${name}`, 'rollback', ann);
    await fleet.after(`c1/${name} probe-back`);
    await fleet.pass(minuteMs);
  }
  await bobResumes(run);
  expect(fleet.did('stop')).toHaveLength(6);
  expect((await situation()).decided?.map(({ by }) => by)).toContain('ann');
});

describe('an abandoned member', () => {
  test('stays abandoned through resumes and its cluster’s rollback', async () => {
    const { fleet, situation, bobResumes, bobFollows } = await twoOperators();
    await fleet.waits(run, 'finalize');
    await fleet.request(member, 'abandon', ann);
    await fleet.pass(minuteMs);
    for (const name of [run, cluster]) await bobResumes(name);
    await fleet.request(cluster, 'rollback', { by: 'bob' });
    await fleet.pass(20 * minuteMs);
    expect(fleet.did('rollback-stop')).not.toContain('c1/n1');
    expect((await situation(cluster)).holds).toMatchObject([{ kind: 'abandoned', ...ann }]);
    await bobFollows(cluster);
    expect(fleet.did('probe-back')).toContain('c1/n1');
  });
});

describe('a cluster that a person has rolled back', () => {
  test('is listed with its author, and is counted as rolled back instead of failed', async () => {
    const { fleet, situation, bobResumes, status } = await twoOperators({ clusters: 2 });
    await fleet.waits(run, 'finalize');
    await fleet.request(cluster, 'rollback', ann);
    await fleet.ends(cluster);
    await bobResumes(run);
    expect(status().counts).toMatchObject({ failed: 0, rolledBack: 1 });
    const { decided = [] } = await situation();
    expect(decided).toMatchObject([{ kind: 'rolled-back', subject: cluster, ...ann }]);
    expect(fleet.did('stop')).toHaveLength(6);
    await bobResumes(run, { lift: decided.map(({ id }) => id) });
    expect(fleet.did('stop')).toHaveLength(9);
  });

  test('takes a slot of the concurrency while its members go back', async () => {
    const given = { ...oneAtATime, clusters: 2, failureBudget: 1 };
    const { fleet } = await twoOperators(given);
    await fleet.after('c1/n3 start');
    await fleet.request(run, 'pause', { by: 'bob' });
    await fleet.request(cluster, 'rollback', ann);
    await fleet.after('c1/n3 rollback-stop');
    await fleet.request(run, 'resume', { by: 'bob' });
    await fleet.after('c2/n1 stop');
    expect(fleet.did('probe-back')).toHaveLength(3);
  });
});

test.for([run, cluster])('the pause of %s keeps a node down during its rollback', async (name) => {
  const { fleet, situation, bobFollows } = await twoOperators({ deadlineSeconds: 60 });
  await fleet.after('c1/n1 fence');
  await fleet.request(name, 'pause', ann);
  await fleet.pass(20 * minuteMs);
  expect(await situation()).toMatchObject({ down: ['c1/n1'], holds: [ann] });
  expect(fleet.node('c1/n1').isStopped).toBe(true);
  await bobFollows();
  expect(fleet.node('c1/n1').isStopped).toBe(false);
});

test('a soaking cluster that is terminated continues, although its fleet is over its budget', async () => {
  const { fleet, status } = await twoOperators({ ...oneAtATime, clusters: 3, soakSeconds: 3_600 });
  fleet.break('disk c2/n1');
  await fleet.waits(run, 'budget');
  fleet.server.terminate(cluster);
  await fleet.pass(3 * minuteMs);
  expect([fleet.status(cluster)?.stage, status().waiting?.kind]).toEqual(['soaking', 'budget']);
});

test('the clusters of an approved wave name the person who has approved it', async () => {
  const { fleet } = await twoOperators({ clusters: 2, approval: 'per-wave' });
  await fleet.waits(run, 'wave-approval');
  await fleet.request(run, 'approve', ann);
  await fleet.after('c2/n1 probe');
  const lines = [...fleet.control.auditLog.values()];
  const approvers = lines.flatMap(({ action, subject, by }) =>
    action.startsWith('approve') && subject === 'cluster/c2' ? by : [],
  );
  expect(new Set(approvers)).toEqual(new Set(['ann']));
});

test('no cluster finalizes by itself while it awaits its turn in the fleet’s rollback', async () => {
  const given: Setting = { ...oneAtATime, clusters: 2, finalize: 'per-cluster', soakSeconds: 900 };
  const { fleet } = await twoOperators(given);
  await fleet.after('c2/n3 probe');
  fleet.break('start c2/n3');
  await fleet.request(run, 'rollback', ann);
  await fleet.pass(30 * minuteMs);
  expect(fleet.did('finalize')).toEqual([]);
});

test('an eleventh pause is refused, and the first ten stand', async () => {
  const { fleet, situation } = await twoOperators();
  await fleet.after('c1/n1 probe');
  for (let n = 0; n < 10; n += 1) await fleet.request(run, 'pause', { by: `person ${n}` });
  await expect(fleet.request(run, 'pause', ann)).rejects.toThrow('paused 10 times');
  await fleet.request(run, 'stop', ann);
  expect((await situation()).holds).toHaveLength(11);
});
