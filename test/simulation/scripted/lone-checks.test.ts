/** What a rollout checks before it begins a member, and what it reports if it cannot begin. */
import { describe, expect, test } from 'vitest';

import type { Setup } from '../../workflows/cluster-states.ts';
import type { LoneRollout } from './lone-rollout.ts';
import { openRollout } from './open-rollout.ts';

const { recordOf } = await import('./lone-rollout.ts');
const { clusterActions } = await import('../../../workflows/cluster/actions.ts');
const { checkGroup } = await import('../../../workflows/cluster/check-group.ts');
const { planCluster, policyWarnings } = await import('../../../workflows/cluster/plan-cluster.ts');
const { preflight } = await import('../../../workflows/cluster/preflight.ts');
const { reportProblems } = await import('../../../workflows/cluster/problems.ts');
const { rolloutOf } = await import('../../../workflows/cluster/state.ts');
const { reports, soaks, waiting } = await import('../../workflows/cluster-rows.ts');
const { finding, memberOf, shows, stagesOf } = await import('../../workflows/cluster-states.ts');
const { cluster, edit, names, nowMs, raft, view } = await import('../../workflows/situations.ts');

const compaction = { target: null, compact: true, minReclaimable: '50%' };
const refused = { check: 'space', ok: false, measured: 'none', remedy: 'free some' };

/** Sets how each machine's preflight differs from one that passes. */
function measures(rollout: LoneRollout, more: (host: string) => object | false): void {
  const usual = { findings: [], entries: 1, bytes: 1, mode: 'stopped' };
  rollout.answers['preflight'] = (_, host) => ({ ...usual, ...more(host) });
}

function reclaims(rollout: LoneRollout, hosts: readonly string[]): void {
  measures(rollout, (host) => ({
    space: { usedBytes: 10, reclaimableBytes: hosts.includes(host) ? 90 : 0 },
  }));
}

describe('a plan', () => {
  const plan = (rollout: LoneRollout, policy: object, size = 3) => {
    const input = rolloutOf(cluster(policy));
    return rollout.inside(() => planCluster({ ...input, members: input.members.slice(0, size) }));
  };

  test('if an agent is too busy with its preflight to answer the group’s check, the plan asks again and refuses nothing', async () => {
    const rollout = openRollout();
    const { readMember } = rollout.answers;
    rollout.answers['readMember'] = (request, host) =>
      host === 'n3' && rollout.requestsOf('readMember').length <= names.length
        ? new Promise(() => {})
        : readMember?.(request, host);
    expect((await plan(rollout, {})).refusals).toEqual([]);
    expect(rollout.requestsOf('readMember')).toHaveLength(2 * names.length);
  });

  test('if a machine is down, the plan refuses without waiting for it a second time', async () => {
    const rollout = openRollout();
    rollout.silent.add('n3');
    const { refusals } = await plan(rollout, {});
    expect(JSON.stringify(refusals)).toContain('the agent of machine n3 does not answer');
    expect(rollout.requestsOf('readMember')).toHaveLength(names.length - 1);
  });

  test.each([[['n3']], [[]]])(
    'a compaction’s plan orders only the members with enough space to reclaim: %j',
    async (worth) => {
      const rollout = openRollout();
      reclaims(rollout, worth);
      rollout.seen['n1'] = { raft: null, problem: 'no answer' };
      const { order, members, refusals } = await plan(rollout, compaction);
      const spared = members.flatMap(({ member, skipped }) => (skipped ? member : []));
      expect([order, spared]).toEqual([
        worth,
        names.filter((one) => !worth.some((it) => it === one)),
      ]);
      expect(refusals.length > 0).toBe(worth.length > 0);
    },
  );

  test.each([
    ['stopped', ['the group has two voters, and accepts no writes while a voter is stopped']],
    ['live', []],
  ])('a plan for two voters in %s mode has the warnings %j [AVAIL-1]', async (mode, reasons) => {
    const rollout = openRollout();
    measures(rollout, () => ({ mode }));
    for (const name of names) {
      const { members, ...rest } = raft(name);
      rollout.seen[name] = { raft: { ...rest, raftId: name, members: members.slice(0, 2) } };
    }
    const { warnings, refusals } = await plan(rollout, { smallGroup: true }, 2);
    expect([warnings, refusals]).toEqual([reasons.map((reason) => ({ member: 'n2', reason })), []]);
  });

  test.each([
    [2, undefined],
    [3, { stopLeader: false }],
  ])(
    'with smallGroup, a plan checks the leadership transfer only if the group has over two members (%d members: %j)',
    async (size, transfer) => {
      const rollout = openRollout();
      await plan(rollout, { smallGroup: true }, size);
      expect(rollout.requestsOf('preflight')[0]?.['rollout']).toEqual(transfer);
    },
  );

  test('a plan does not warn of a forgotten percent sign if minReclaimable is 0', () => {
    expect(policyWarnings(rolloutOf(cluster({ ...compaction, minReclaimable: 0 })))).toEqual([]);
  });

  test('the check of a small group records which member has no adapter', async () => {
    const rollout = openRollout();
    rollout.seen['n2'] = { raft: null, hasAdapter: false };
    const group = await rollout.inside(() => checkGroup(rolloutOf(cluster({ smallGroup: true }))));
    expect(group.members.map(({ hasAdapter }) => hasAdapter)).toEqual([
      undefined,
      false,
      undefined,
    ]);
  });
});

describe('a preflight [ROLL-2]', () => {
  test('a two-stage preflight waits for a storage host that is down, and skips that machine’s second check', async () => {
    const rollout = openRollout();
    const state = cluster({ shape: 'staged' });
    measures(
      rollout,
      (host) => host === 'n2' && { findings: [{ ...refused, code: 'host.unreachable' }] },
    );
    await rollout.inside(() => preflight(state, async () => true));
    expect(state.stages.preflight).toEqual({
      is: 'waiting',
      waiting: {
        kind: 'host-unreachable',
        reason: 'nothing has started: n2: space: none (free some)',
        remedy: 'start the agents, or the storage hosts, of these machines',
      },
      untilMs: expect.any(Number),
    });
    expect(rollout.requestsOf('preflight')).toHaveLength(5);
  });

  test.each([
    [false, 'waiting'],
    [true, 'failed'],
  ])('only an untouched cluster is skipped if refused (%s) [ROLL-7]', async (isTouched, is) => {
    const rollout = openRollout();
    const state = cluster({ skipBlockedAfterSeconds: 60 });
    edit(state.earlyEnd).isTouched = isTouched;
    measures(rollout, () => ({ findings: [refused] }));
    await rollout.inside(() => preflight(state, async () => true));
    expect(state.stages.preflight.is).toBe(is);
  });

  test('a compaction’s preflight skips a member with little to reclaim, unless its migration was already requested', async () => {
    const rollout = openRollout();
    const state = cluster(compaction, (one) => (edit(memberOf(one, 'n3')).migrationId = 'r-s1'));
    reclaims(rollout, ['n1']);
    await rollout.inside(() => preflight(state, async () => true));
    expect(stagesOf(state)).toBe('pending finalized pending');
    expect(memberOf(state, 'n2').reason).toContain('below the threshold of 50%');
  });
});

describe('a blocked rollout [ROLL-7]', () => {
  const owned = { binding: view('copy') };

  test.each<[string, (rollout: LoneRollout, touch: () => void) => unknown, string | undefined]>([
    ['ends beside another migration', (rollout) => (rollout.seen['n2'] = owned), 'why'],
    [
      'continues if the store knows of a request to a member',
      (rollout) => (rollout.answers['wasTouched'] = () => true),
      undefined,
    ],
    [
      'continues if a migration reports while the machines are asked',
      (rollout, touch) => (rollout.answers['wasTouched'] = touch),
      undefined,
    ],
  ])('a blocked rollout that is due to be skipped %s', async (_what, scene, reason) => {
    const rollout = openRollout();
    const state = cluster();
    scene(rollout, () => void (edit(state.earlyEnd).isTouched = true));
    await rollout.does(state, async (run) => clusterActions['give-up'](run, { reason: 'why' }));
    expect([state.earlyEnd.reason, state.earlyEnd.isTouched]).toEqual([reason, !reason]);
    expect(stagesOf(state)).toBe(names.map(() => (reason ? 'skipped' : 'pending')).join(' '));
  });

  test.each([
    [300, ['ended']],
    [400, ['waiting', 'ended']],
  ])('a rollout that is skipped after %d s notifies %j [OPS-18]', async (seconds, kinds) => {
    const rollout = openRollout();
    rollout.silent.add('n3');
    await rollout.start(
      cluster({ skipBlockedAfterSeconds: seconds }, (one) => (edit(one.checks).group = null)),
    );
    // The store takes longer to answer than a notification takes to check the group.
    rollout.answers['wasTouched'] = () => rollout.world.sleep(20_000);
    await rollout.pass(600_000);
    expect(rollout.requestsOf('notify').map(({ kind }) => kind)).toEqual(kinds);
  });
});

describe('the search for earlier migrations', () => {
  async function find(rollout: LoneRollout, setup: Setup, times = 1) {
    const state = cluster({}, finding);
    setup(state);
    await rollout.does(state, async (run) => {
      for (let n = 0; n < times; n += 1) await clusterActions['find-members'](run, {});
    });
    return memberOf(state, 'n2');
  }

  test.each([
    [3, 'asked'],
    [4, 'heard'],
  ])(
    'a rollout that has asked a silent member’s workflow %d times marks it as %s',
    async (times, contact) => {
      const rollout = openRollout();
      rollout.running.add('replica/kv/n2');
      expect((await find(rollout, () => {}, times)).contact.state).toBe(contact);
    },
  );

  test('a rollout keeps a member’s newer migration if the record shows only that an older one has ended', async () => {
    const rollout = openRollout();
    rollout.seen['n2'] = { binding: view('ended', { migrationId: null, lastEnded: 'r-s1' }) };
    const newer = { migrationId: 'r-s2', attempt: 2 };
    const member = await find(rollout, (state) => Object.assign(memberOf(state, 'n2'), newer));
    expect(member).toMatchObject(newer);
  });

  const reported: Setup = (state) => reports(state, 'n2', { phase: null });

  test.each<[string, Setup]>([
    ['has not reported', () => {}],
    ['has reported early', reported],
  ])('a rollout notes the open migration of a member that %s', async (_how, setup) => {
    const rollout = openRollout();
    rollout.seen['n2'] = { binding: view('copy', { migrationId: 'r-s1' }) };
    expect((await find(rollout, setup)).record.namesMigration).toBe('yes');
  });
});

test.each([true, false])('a rollout passes rescue: %s on to its members', async (rescues) => {
  const rollout = openRollout();
  await rollout.start(cluster({ rescue: rescues }).request);
  await rollout.pass(5_000);
  expect(rollout.starts.map(({ args }) => args[0])).toEqual([expect.objectContaining({ rescues })]);
});

describe('the notification of a failure [OPS-18]', () => {
  const stopped = 'The rollout of kv has stopped';
  const resume = '"quorumshift cluster resume kv --lift none"';
  const ofWait = `${stopped}: why (what). Run ${resume}.`;
  const besidePreflight = (is: string): Setup => {
    return (state) => {
      reports(state, 'n2', { ...soaks, waiting: { ...waiting('failed'), reason: 'its own' } });
      Object.assign(state.stages, { preflight: { is } });
    };
  };
  const restarted = (seq: number): Setup => {
    return (state) => {
      edit(memberOf(state, 'n2').details).restartedSeq = 1;
      reports(state, 'n2', { ...soaks, seq: 1 });
      reports(state, 'n2', { ...soaks, seq, rollingBack: seq > 1 });
    };
  };

  test.each<[string, Setup, string]>([
    ['a preflight that has failed', besidePreflight('failed'), ofWait],
    ['a preflight that waits', besidePreflight('waiting'), ofWait],
    ['a repeated start', restarted(1), `${stopped}: why. Fix the cause, then run ${resume}.`],
    ['a failure after a repeated start', restarted(2), ofWait],
  ])('a rollout’s failure notification names %s', async (_what, setup, text) => {
    const rollout = openRollout();
    const state = cluster({}, setup);
    shows(state, 'failed');
    await rollout.inside(() => reportProblems(state));
    expect(rollout.notified).toEqual([text]);
  });

  test('a signed rollout’s failure notification ignores an agent’s unsigned answer [OPS-9]', async () => {
    const rollout = openRollout();
    const state = cluster({}, (one) => [shows(one, 'failed'), (edit(one).signed = {})]);
    rollout.seen['n2'] = { raft: null, problem: 'a forged cause' };
    rollout.answers['verifyAnswer'] = (request) => (request['host'] === 'n2' ? 'not signed' : null);
    await rollout.inside(() => reportProblems(state));
    expect(rollout.requestsOf('verifyAnswer')).toHaveLength(3);
    expect(rollout.notified).toEqual([expect.not.stringContaining('forged')]);
  });

  test.each([
    [null, 'resume'],
    ['discard', ''],
  ] as const)(
    'a rollout clears a notified failure only once the restarted rollback has read its record (phase %s)',
    async (phase, remedy) => {
      const state = cluster({}, (one) => reports(one, 'n2', { phase }));
      edit(memberOf(state, 'n2').turn).is = 'back';
      Object.assign(state.notices.problem, { remedy: 'resume', atMs: nowMs });
      await openRollout().inside(() => reportProblems(state));
      expect(state.notices.problem.remedy).toBe(remedy);
    },
  );
});

test('a paused rollout shows its pause in place of a failure that is over', async () => {
  const rollout = openRollout();
  await rollout.start(
    cluster({}, (one) => [shows(one, 'failed'), (one.decisions = [recordOf('paused')])]),
  );
  expect(rollout.status.waiting?.kind).toBe('paused');
});
