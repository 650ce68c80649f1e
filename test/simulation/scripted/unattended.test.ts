/** What a fleet does while nobody watches, and what it notifies. */
import { describe, expect, test } from 'vitest';

import { ownSituation } from '../../../core/situation/situation.ts';
import type { Plan } from '../availability/plan.ts';
import { minuteMs, openFleet } from './open-fleet.ts';

const { ScriptedServers } = await import('./scripted-servers.ts');
const { raftPath } = await import('../availability/raft-directory.ts');

/** Runs until the rollback of `n1` has failed to start it, and that has been notified. */
async function withServerDown(policy: Plan['policy'] = { undoFailedStart: true }) {
  const fleet = await openFleet({ clusters: 0 });
  const servers = new ScriptedServers(fleet, policy);
  const [n1] = servers.members;
  if (n1 === undefined) throw new Error('there is no server');
  const run = await fleet.during(servers.rollOut());
  n1.lacksSealUntilMs = Infinity;
  await fleet.until(() => servers.texts.length > 0);
  const starts = (): number[] => servers.hooks.get('n1 start') ?? [];
  return { fleet, servers, run, n1, starts };
}

describe('a server that its rollback could not start', () => {
  test.for([{ undoFailedStart: true }, { onFailure: 'rollback-cluster' }] as const)(
    'with %j, a rollback retries a failed start with backoff until the server’s seal is back, and the rollout then waits for a resume [AVAIL-3] [AVAIL-7] [OPS-18]',
    async (policy) => {
      const { fleet, servers, run, n1, starts } = await withServerDown(policy);
      const { length } = starts();
      await fleet.pass(40 * minuteMs);
      const repeated = starts().slice(length);
      const pauses = repeated.slice(1).map((atMs, i) => (atMs - (repeated[i] ?? 0)) / minuteMs);
      expect(pauses.map(Math.floor)).toEqual([0, 1, 2, 4, 5, 5, 5, 5, 5, 5]);
      expect(servers.texts).toEqual([
        expect.stringMatching(
          /^n1 is down since 00:00 UTC; c1 has 2 of 3 voters\. .*probe hook .*agent’s log.*"quorumshift pause c1\/n1" before you repair.*"quorumshift fleet resume prod --lift none"\.$/,
        ),
      ]);

      n1.lacksSealUntilMs = 0;
      await fleet.pass(6 * minuteMs);
      expect(n1.isActive).toBe(true);
      await fleet.pass(60 * minuteMs);
      expect(servers.texts.slice(1)).toEqual([
        expect.stringMatching(
          /^n1 serves again; c1 has 3 of 3 voters\. (?!.*pause).*fleet resume prod/,
        ),
      ]);
      expect(await fleet.ends('replica/c1/n1')).toBe('rolled-back');
      expect(fleet.status(run)?.waiting?.kind).toBe('budget');
      expect(servers.hooks.has('n2 stop')).toBe(false);
      await fleet.request(run, 'resume');
      if ('onFailure' in policy) expect(await fleet.ends('cluster/c1')).toBe('rolled-back');
      else {
        await fleet.waits(run, 'finalize');
        expect(fleet.status('cluster/c1')?.effect?.downtimeMs).toBeGreaterThan(40 * minuteMs);
      }
    },
  );

  test.for(['replica/c1/n1', 'cluster/c1', 'fleet/prod'])(
    'a rollback does not retry a server’s failed start while %s is paused [AVAIL-3]',
    async (paused) => {
      const { fleet, servers, run, n1, starts } = await withServerDown();
      await fleet.request(paused, 'pause');
      const { length } = starts();
      n1.lacksSealUntilMs = 0;
      await fleet.pass(30 * minuteMs);
      expect([starts().length, n1.hasProcess]).toEqual([length, false]);
      expect(servers.texts.filter((text) => text.includes('is down'))).toHaveLength(1);
      await fleet.request(paused, 'resume');
      await fleet.until(() => n1.hasProcess);
      await fleet.pass(5 * minuteMs);
      await fleet.request(run, 'resume');
      await fleet.waits(run, 'finalize');
    },
  );

  test('a rollback stops retrying a server’s failed start once the server’s files have changed [AVAIL-3] [AVAIL-4]', async () => {
    const { fleet, servers, run, n1, starts } = await withServerDown();
    await fleet.during(n1.directory.put('notes', 10));
    const { length } = starts();
    n1.lacksSealUntilMs = 0;
    await fleet.pass(30 * minuteMs);
    expect([starts().length, n1.hasProcess]).toEqual([length, false]);
    expect(servers.texts.slice(1)).toEqual([
      expect.stringMatching(
        /^n1 is down.*no longer repeated.*"quorumshift fleet resume prod --lift none"/,
      ),
    ]);
    for (const name of [run, 'cluster/c1', 'replica/c1/n1'])
      expect(ownSituation(fleet.status(name)?.accounts ?? [])).toMatchObject({
        down: ['c1/n1'],
        automatic: [{ action: 'start-given-up' }],
      });
    await fleet.during(n1.directory.remove(`${raftPath}/notes`));
    await fleet.request(run, 'resume');
    await fleet.until(() => n1.isActive);
  });

  test.for([0, 10])(
    'a rollback with a failed start finishes if an operator starts the server after a repair of %i minutes [AVAIL-3]',
    async (minutes) => {
      const { fleet, servers, n1, starts } = await withServerDown();
      await fleet.during(n1.directory.put('notes', 10));
      await fleet.pass(minutes * minuteMs);
      const { length } = starts();
      n1.lacksSealUntilMs = 0;
      await fleet.during(n1.start());
      await fleet.pass(30 * minuteMs);
      expect(starts()).toHaveLength(length);
      expect(fleet.status('replica/c1/n1')?.outcome).toBe('rolled-back');
      expect(servers.texts.at(-1)).toMatch(/^n1 serves again(?!.*pause)/);
      expect(servers.hooks.has('n2 stop')).toBe(false);
    },
  );
});

test('a start that fails before any rollback is left to the operator [AVAIL-3]', async () => {
  const { fleet, servers, starts } = await withServerDown({});
  const { length } = starts();
  await fleet.pass(30 * minuteMs);
  expect(starts()).toHaveLength(length);
  expect(servers.texts).toEqual([expect.stringMatching(/^n1 is down since(?!.*pause)/)]);
});

test.for(['migration', 'fleet'] as const)(
  'a node that stays down too long in a %s is notified once, and so is its return [OPS-18]',
  async (scope) => {
    const fleet = await openFleet();
    fleet.beforeTask = (node, { name }): void => {
      if (name === 'start' && node.member === 'n1') fleet.agents.hookMs = 20 * minuteMs;
      else fleet.agents.hookMs = null;
    };
    const run = scope === 'fleet' ? fleet.rollOut(scope) : fleet.migrate('c1/n1');
    await fleet.waits(run, 'soak');
    expect(fleet.control.notifications.map(({ kind, text }) => `${kind} ${text}`)).toEqual([
      expect.stringMatching(/^overdue (c1\/)?n1 is down since .*"quorumshift status c1\/n1"/),
      expect.stringMatching(/^ended .*n1 serves again/),
    ]);
  },
);

describe('a soaking server that is out of its group', () => {
  const policy = {
    shape: 'binary',
    finalize: 'per-cluster',
    soakSeconds: 600,
    replica: { probeFailures: null },
  } as const;
  const replaced = { downUntilMs: Infinity, listedAs: 'new' };

  async function afterLoss(fate: object, { isSilent = true, isSet = true } = {}) {
    const fleet = await openFleet({ ...policy, ...(isSet && { skipReplacedAfterSeconds: 1_800 }) });
    const run = fleet.rollOut('fleet');
    await fleet.waits('cluster/c1', 'soak');
    fleet.break(isSilent ? 'agent m2' : 'probe c1/n2');
    Object.assign(fleet.node('c1/n2'), fate);
    await fleet.pass(30 * minuteMs);
    expect(fleet.did('finalize')).toEqual([]);
    return { fleet, run };
  }

  test('a soaking server that another has replaced in its group is given up after skipReplacedAfterSeconds [ROLL-9]', async () => {
    const { fleet, run } = await afterLoss(replaced);
    expect(fleet.status('cluster/c1')?.waiting?.remedy).toMatch(
      /gives n2 up .* after .* 00:3\d UTC/,
    );
    expect(fleet.control.notifications.map(({ text }) => text)).toEqual([
      expect.stringContaining('skipReplacedAfterSeconds gives n2 up'),
    ]);
    await fleet.pass(15 * minuteMs);
    expect(fleet.server.isRunning(run)).toBe(false);
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('finalize').toSorted()).toEqual(['c1/n1', 'c1/n3']);
    expect(fleet.audited('cluster/c1')).toContain('skip');
  });

  test.for([
    ['autopilot has only dropped it', { ...replaced, listedAs: null }, {}],
    ['its successor is not healthy', { ...replaced, hasSickSuccessor: true }, {}],
    ['its agent answers', replaced, { isSilent: false }],
    ['the policy does not say so', replaced, { isSet: false }],
  ] as const)('a lost server is not given up if %s [ROLL-9]', async ([, fate, how]) => {
    const { fleet } = await afterLoss(fate, how);
    await fleet.pass(60 * minuteMs);
    expect([fleet.did('finalize'), fleet.audited('cluster/c1').includes('skip')]).toEqual([
      [],
      false,
    ]);
  });

  test('a replaced server is not given up while the rollout is paused [ROLL-9]', async () => {
    const { fleet, run } = await afterLoss(replaced);
    await fleet.request(run, 'pause');
    await fleet.pass(60 * minuteMs);
    expect(fleet.audited('cluster/c1')).not.toContain('skip');
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('partly');
  });
});
