/** What a run does with the answers of its gates [ROLL-10]. */
import { describe, expect, test } from 'vitest';

import type { GateAnswer, GateRequest, WithGates } from '../../../core/gates/gates.ts';
import type { MigrationGates } from '../../../schemas/gates.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { Setting } from './scripted-fleet.ts';

const { handOver } = await import('../temporal/hand-over.ts');
const { inputDigest } = await import('../../../schemas/input-digest.ts');

const [cluster, member] = ['cluster/c1', 'replica/c1/n1'];
/** Longer than a pass is valid, and than a wait lasts before it is notified. */
const longMs = 7 * minuteMs;
const soaking: Setting = { soakSeconds: 600, gates: { soak: ['a'] } };

/** The gates `a` and `b` are defined, and pass at first. */
async function open(setting: Setting = {}) {
  const replica = { probeEverySeconds: 60 };
  const fleet = await openFleet({ finalize: 'per-cluster', replica, ...setting });
  const says: Record<string, GateAnswer['answer']> = { a: 'pass', b: 'pass' };
  const asked: GateRequest[] = [];
  for (const gate of ['a', 'b'])
    fleet.control.gates.set(gate, (request) => {
      asked.push(request);
      return { answer: says[gate] ?? 'unknown', value: 7, reason: 'as scripted' };
    });
  const migrate = (gates: MigrationGates, policy: Partial<MigrationInput['policy']> = {}) => {
    const input = fleet.inputOf('c1/n1', { finalize: 'auto', ...replica, ...policy });
    const usual = { inputDigest: inputDigest(input), notifies: true, site: fleet.terms };
    const args = [{ input, ...usual, ...(Object.keys(gates).length > 0 && { gates }) }];
    void fleet.server.start({ type: 'migrateReplica', workflowId: member, args });
  };
  const minutesToEnd = async (run: string): Promise<number> => {
    const sinceMs = fleet.world.nowMs;
    expect(await fleet.ends(run)).toBe('finalized');
    return Math.round((fleet.world.nowMs - sinceMs) / minuteMs);
  };
  const shown = (run: string) => (fleet.status(run) as WithGates).gates;
  return { fleet, says, asked, migrate, minutesToEnd, shown };
}

describe('the gates before a cluster, a member and finalize [ROLL-10]', () => {
  test('a rollout asks its gates in order, once for each cluster, member and finalize, and names the members concerned', async () => {
    const gates = { beforeCluster: ['a', 'b'], beforeMember: ['a'], beforeFinalize: ['b'] };
    const { fleet, asked } = await open({ gates });
    expect(await fleet.ends(fleet.rollOut('fleet'))).toBe('finalized');
    expect(
      asked.map(
        (one) => `${one.moment} ${one.gate} ${one.members.map((it) => it.member).join('')}`,
      ),
    ).toEqual([
      'beforeCluster a n1n2n3',
      'beforeCluster b n1n2n3',
      'beforeMember a n1',
      'beforeMember a n2',
      'beforeMember a n3',
      'beforeFinalize b n1n2n3',
    ]);
    expect(asked[0]).toMatchObject({ fleet: 'prod', cluster: 'c1' });
    expect(new Set(asked.map(({ id }) => id)).size).toBe(6);
    expect(fleet.notified).toEqual(['fleet/prod ended']);
  });

  test.for(['fail', 'unknown'] as const)(
    'while a gate answers %s, the rollout stops no node, and notifies once',
    async (answer) => {
      const { fleet, says, asked, shown } = await open({ gates: { beforeCluster: ['a', 'b'] } });
      says['b'] = answer;
      fleet.rollOut('fleet');
      await fleet.pass(longMs);
      expect(await fleet.waits(cluster, 'gate')).toMatch(
        /^the gate "b" .* before the cluster: as scripted$/,
      );
      expect([fleet.steps, fleet.notified]).toEqual([[], ['cluster/c1 waiting']]);
      expect(shown(cluster)?.at(-1)).toMatchObject({ gate: 'b', answer, value: 7 });
      const ids = asked.filter(({ gate }) => gate === 'b').map(({ id }) => id);
      expect([asked.length - ids.length, ids.length < 30]).toEqual([1, true]);
      // Only a question without an answer is a retry.
      expect(new Set(ids).size).toBe(answer === 'fail' ? ids.length : 1);
      says['b'] = 'pass';
      expect(await fleet.ends(cluster)).toBe('finalized');
    },
  );

  test('when a gate begins to fail, the stopped member still restarts, and no other member is stopped', async () => {
    const { fleet, says } = await open({ gates: { beforeMember: ['a'] } });
    fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    says['a'] = 'fail';
    // The copy outlasts the pass.
    fleet.break('agent m1');
    await fleet.pass(1.5 * minuteMs);
    fleet.repair();
    expect(await fleet.waits(cluster, 'gate')).toContain('before n2');
    expect([fleet.did('stop'), fleet.did('start')]).toEqual([['c1/n1'], ['c1/n1']]);
    await fleet.request(cluster, 'rollback');
    expect(await fleet.ends(cluster)).toBe('rolled-back');
  });

  test('a gate whose pass has expired is asked again before the stop, and the group’s lock is released while it fails', async () => {
    const { fleet, says, asked } = await open({ gates: { beforeMember: ['a'] } });
    fleet.rollOut('cluster');
    await fleet.until(() => fleet.audited(cluster).includes('begin'));
    says['a'] = 'fail';
    fleet.beforeTask = (_node, { name }) => {
      if (name === 'preflight' && asked.length === 1)
        fleet.server.workerDownUntilMs = fleet.world.nowMs + 2 * minuteMs;
    };
    await fleet.pass(longMs);
    expect([fleet.steps, fleet.server.isRunning('group/c1')]).toEqual([[], false]);
    says['a'] = 'pass';
    expect(await fleet.ends(cluster)).toBe('finalized');
  });

  test('a rollout does not transfer leadership while a gate has no answer', async () => {
    const { fleet, says } = await open({ gates: { beforeMember: ['a'] } });
    fleet.rollOut('cluster');
    await fleet.after('c1/n2 stop');
    says['a'] = 'unknown';
    await fleet.waits(cluster, 'gate');
    expect(fleet.group('c1').leader?.member).toBe('n3');
  });

  test.for([{ skipBlockedAfterSeconds: 600 }, { deadlineSeconds: 600 }])(
    'with %o, a rollout gives up an untouched cluster whose gate keeps failing',
    async (setting) => {
      const { fleet, says } = await open({ gates: { beforeMember: ['a'] }, ...setting });
      says['a'] = 'fail';
      expect([await fleet.ends(fleet.rollOut('cluster')), fleet.steps]).toEqual(['partly', []]);
    },
  );

  test('a rollout asks no gate during a freeze', async () => {
    const { Freezing } = await import('../rollout/freezing.ts');
    const { fleet, asked } = await open({ gates: { beforeCluster: ['a'] } });
    new Freezing(fleet.world, fleet.control).create();
    await fleet.waits(fleet.rollOut('cluster'), 'frozen');
    expect(asked).toEqual([]);
  });

  test('a failing gate delays a requested finalize, and the rollout can still be rolled back', async () => {
    const { fleet, says } = await open({ gates: { beforeFinalize: ['a'] }, finalize: 'manual' });
    says['a'] = 'fail';
    await fleet.waits(fleet.rollOut('cluster'), 'finalize');
    await fleet.request(cluster, 'complete');
    expect(await fleet.waits(cluster, 'gate')).toContain('before finalize');
    await fleet.request(cluster, 'rollback');
    expect([await fleet.ends(cluster), fleet.did('finalize')]).toEqual(['rolled-back', []]);
  });

  test('a gate also delays the finalize of a single member, which must be requested through its rollout', async () => {
    const { fleet, says } = await open({ gates: { beforeFinalize: ['a'] }, finalize: 'manual' });
    says['a'] = 'fail';
    await fleet.waits(fleet.rollOut('cluster'), 'finalize');
    await fleet.during(handOver(fleet.server, () => {}));
    await fleet.waits(member, 'finalize');
    await expect(fleet.request(member, 'complete')).rejects.toThrow('finalize c1 --only n1');
    await fleet.request(cluster, 'complete', { only: ['n1'] });
    await fleet.waits(cluster, 'gate');
    expect(fleet.did('finalize')).toEqual([]);
    says['a'] = 'pass';
    expect([await fleet.ends(member), fleet.did('finalize')]).toEqual(['finalized', ['c1/n1']]);
  });

  test('an undefined gate fails the plan and the preflight, until an operator passes it', async () => {
    const { fleet } = await open({ gates: { beforeFinalize: ['typo'] } });
    const problem = 'the control plane’s configuration lacks it';
    expect(JSON.stringify(await fleet.ask('planCluster', fleet.rollouts[0]))).toContain(problem);
    expect(await fleet.waits(fleet.rollOut('cluster'), 'failed')).toContain(
      `gate typo: ${problem}`,
    );
    expect(fleet.steps).toEqual([]);
    await fleet.request(cluster, 'passGate', { gate: 'typo' });
    await fleet.request(cluster, 'resume');
    expect(await fleet.ends(cluster)).toBe('finalized');
  });
});

describe.each(['rollout', 'single migration'])('a gate in the soak of a %s [ROLL-10]', (kind) => {
  const run = kind === 'rollout' ? cluster : member;

  async function soak() {
    const opened = await open(soaking);
    if (run === cluster) opened.fleet.rollOut('cluster');
    else opened.migrate({ soak: ['a'] }, { soakSeconds: 600 });
    await opened.fleet.waits(run, 'soak');
    await opened.fleet.pass(4.5 * minuteMs);
    return opened;
  }

  test('a soak gate that passes is asked once for each interval, and does not lengthen the soak', async () => {
    const { asked, minutesToEnd } = await soak();
    expect(await minutesToEnd(run)).toBeLessThanOrEqual(6);
    expect(asked.length).toBeLessThanOrEqual(15);
  });

  test('a soak gate rolls the run back after three failures in a row, but not after two', async () => {
    const { fleet, says, shown } = await soak();
    for (const [answer, minutes] of [
      ['fail', 2],
      ['pass', 1],
      ['fail', 2],
    ] as const) {
      says['a'] = answer;
      await fleet.pass(minutes * minuteMs);
    }
    expect(shown(run)).toMatchObject([{ answer: 'fail', fails: 4, failsInRow: 2 }]);
    expect(await fleet.ends(run)).toBe('rolled-back');
    expect(fleet.control.reports.get(run)).toMatchObject({
      reason: expect.stringContaining('the gate "a" failed 3 times in the soak'),
      gates: [{ gate: 'a', fails: 5 }],
    });
  });

  test('while a soak gate has no answer, nothing is rolled back, and the time does not count towards the soak', async () => {
    const { fleet, says, minutesToEnd } = await soak();
    says['a'] = 'unknown';
    await fleet.pass(longMs);
    expect(await fleet.waits(run, 'gate')).toContain('has no answer in the soak');
    expect([fleet.did('finalize'), fleet.did('rollback-stop')]).toEqual([[], []]);
    says['a'] = 'pass';
    expect(await minutesToEnd(run)).toBeOneOf([6, 7]);
  });

  test('a soak with a gate does not count the time in which the store worker is down', async () => {
    const { fleet, minutesToEnd } = await soak();
    fleet.control.storeDownUntilMs = fleet.world.nowMs + longMs;
    await fleet.pass(longMs);
    expect(await minutesToEnd(run)).toBeOneOf([6, 7, 8]);
  });

  test.for(['continue-as-new', 'handover', 'resume'])(
    'a soak keeps its gate’s answers and its elapsed time through a %s',
    async (how) => {
      const { fleet, says, shown, migrate, minutesToEnd } = await soak();
      says['a'] = 'unknown';
      await fleet.pass(longMs);
      if (how === 'continue-as-new') fleet.server.suggestContinueAsNew(run);
      else if (how === 'handover') await fleet.during(handOver(fleet.server, () => {}));
      else {
        fleet.server.terminate(run);
        // The record has no gates, so the new workflow takes them from the store.
        if (run === member) migrate({}, { soakSeconds: 600 });
        else await fleet.resume(run);
      }
      await fleet.pass(2 * minuteMs);
      expect(shown(run)?.[0]?.passes).toBeGreaterThanOrEqual(5);
      says['a'] = 'pass';
      expect(await minutesToEnd(run)).toBeOneOf([6, 7, 8]);
    },
  );
});

describe('a gate of a fleet’s soak [ROLL-10]', () => {
  test('a cluster that its soak gate rolls back counts as failed, so the fleet begins no other cluster', async () => {
    const { fleet, says } = await open({ ...soaking, clusters: 2 });
    await fleet.waits(fleet.rollOut('fleet'), 'soak');
    says['a'] = 'fail';
    expect(await fleet.ends(cluster)).toBe('rolled-back');
    await fleet.waits('fleet/prod', 'budget');
    expect([fleet.notified, fleet.server.runOf('cluster/c2')]).toEqual([
      ['fleet/prod failed'],
      undefined,
    ]);
  });

  test('a failing soak gate rolls the cluster back even while the next member waits for a gate', async () => {
    const gates = { beforeMember: ['a'], soak: ['a'] };
    const { fleet, says } = await open({ gates, approval: 'per-wave', soakSeconds: 15 });
    fleet.rollOut('fleet');
    await fleet.after('c1/n2 stop');
    says['a'] = 'fail';
    expect([await fleet.ends(cluster), fleet.did('stop')]).toEqual([
      'rolled-back',
      ['c1/n1', 'c1/n2'],
    ]);
    expect(fleet.control.reports.get(cluster)?.reason).toContain('failed 3 times in the soak');
  });

  test('an automatic finalize waits while the soak gate has no answer, even after the gate before finalize has passed', async () => {
    const { fleet, says } = await open({ gates: { soak: ['a'], beforeFinalize: ['b'] } });
    says['b'] = 'fail';
    await fleet.waits(fleet.rollOut('cluster'), 'gate');
    says['a'] = 'unknown';
    await fleet.pass(2 * minuteMs);
    says['b'] = 'pass';
    await fleet.pass(longMs);
    expect(fleet.did('finalize')).toEqual([]);
    says['a'] = 'fail';
    expect(await fleet.ends(cluster)).toBe('rolled-back');
  });

  test('an operator’s finalize does not wait for a soak gate that has no answer', async () => {
    const { fleet, says } = await open(soaking);
    says['a'] = 'unknown';
    await fleet.waits(fleet.rollOut('cluster'), 'gate');
    await fleet.request(cluster, 'complete');
    expect(await fleet.ends(cluster)).toBe('finalized');
  });

  test('a long soak does not write to the store while its gate’s answer stays the same', async () => {
    const { fleet } = await open({ ...soaking, soakSeconds: 7 * 86_400 });
    await fleet.waits(fleet.rollOut('cluster'), 'soak');
    await fleet.pass(5 * minuteMs);
    const stored = () =>
      [...fleet.control.keptRuns.values()].find((one) => one.subject === cluster);
    const before = stored();
    await fleet.pass(longMs);
    expect(stored()).toBe(before);
  });
});

describe('a person’s pass of a gate [ROLL-10]', () => {
  const gates = { beforeMember: ['a', 'b'], soak: ['a'], beforeFinalize: ['a'] };

  test('an operator’s pass of a gate applies whenever that gate is asked, is audited, and survives a resume', async () => {
    const { fleet, says } = await open({ gates });
    Object.assign(says, { a: 'fail', b: 'fail' });
    await fleet.waits(fleet.rollOut('cluster'), 'gate');
    await expect(fleet.request(cluster, 'passGate', { gate: 'c' })).rejects.toThrow('it has a, b');
    await fleet.request(cluster, 'passGate', { gate: 'a' });
    fleet.server.terminate(cluster);
    await fleet.resume(cluster);
    expect(await fleet.waits(cluster, 'gate')).toContain('the gate "b" fails');
    says['b'] = 'pass';
    expect(await fleet.ends(cluster)).toBe('finalized');
    expect(fleet.audited(cluster)).toContain('pass-gate');
  });

  test('an operator’s pass of a fleet’s gate applies to waiting clusters and to those that begin later', async () => {
    const { fleet, says } = await open({ gates, clusters: 2 });
    says['a'] = 'unknown';
    const run = fleet.rollOut('fleet');
    await fleet.waits(cluster, 'gate');
    await fleet.request(run, 'passGate', { gate: 'a', by: 'ann' });
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.control.reports.get('cluster/c2')).toMatchObject({ passedGates: [{ by: 'ann' }] });
  });

  test('an operator’s pass of an unanswered soak gate lets a single migration finish', async () => {
    const { fleet, says, migrate } = await open();
    says['a'] = 'unknown';
    migrate({ soak: ['a'] });
    await fleet.waits(member, 'gate');
    await fleet.request(member, 'passGate', { gate: 'a' });
    expect(await fleet.ends(member)).toBe('finalized');
  });
});

describe('a single migration [ROLL-10]', () => {
  test('a finalize that is requested early in the soak names the gate that delays it', async () => {
    const { fleet, says, migrate } = await open();
    says['b'] = 'fail';
    migrate({ beforeFinalize: ['b'] }, { soakSeconds: 86_400 });
    await fleet.waits(member, 'soak');
    await fleet.request(member, 'complete');
    await fleet.pass(longMs);
    expect(fleet.status(member)?.waiting).toMatchObject({ kind: 'gate' });
    says['b'] = 'pass';
    await fleet.pass(longMs);
    expect(fleet.did('finalize')).toEqual(['c1/n1']);
  });

  test('a single migration waits for its gates before the stop, without holding the group’s lock, and again before finalize', async () => {
    const { fleet, says, migrate } = await open();
    Object.assign(says, { a: 'fail', b: 'unknown' });
    migrate({ beforeMember: ['a'], beforeFinalize: ['b'] });
    await fleet.pass(longMs);
    expect(await fleet.waits(member, 'gate')).toContain('before n1');
    expect([fleet.steps, fleet.server.isRunning('group/c1')]).toEqual([[], false]);
    says['a'] = 'pass';
    await fleet.pass(longMs);
    await fleet.request(member, 'complete');
    await fleet.pass(longMs);
    expect(await fleet.waits(member, 'gate')).toContain('before finalize');
    expect(fleet.did('finalize')).toEqual([]);
    says['b'] = 'pass';
    expect(await fleet.ends(member)).toBe('finalized');
  });
});
