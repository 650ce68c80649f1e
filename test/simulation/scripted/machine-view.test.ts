/** The agent's idea of whether it may rescue follows its workflow, and a local pause binds both. */
import { describe, expect, test, vi } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet, Setting } from './scripted-fleet.ts';

const { LostRolloutWatch } = await import('../../../client/health/lost-rollouts.ts');
const { situationTexts } = await import('../../../core/situation/sentences.ts');
const { pauseLocally, resumeLocally } =
  await import('../../../storage/binding/migration/local-pause.ts');
const { ScriptedServers } = await import('./scripted-servers.ts');
const { Resuming } = await import('../rollout/resuming.ts');

const member = 'replica/c1/n1';

async function withNodeDown(setting: Setting = {}) {
  const fleet = await openFleet({ finalize: 'per-cluster', ...setting });
  const run = fleet.rollOut('cluster');
  await fleet.after('c1/n1 stop');
  return { fleet, run, node: fleet.node('c1/n1') };
}

async function said(fleet: ScriptedFleet, run: string): Promise<string> {
  const situation = await fleet.during(new Resuming(fleet.server, fleet.control).situation(run));
  return situation ? situationTexts(situation).join('; ') : '';
}

function texts(fleet: ScriptedFleet): string[] {
  return fleet.control.notifications.map(({ text }) => text);
}

describe('a rescue follows the workflow [AVAIL-6]', () => {
  test('that has lifted a pause, although no keep-alive said so', async () => {
    const { fleet, run, node } = await withNodeDown();
    await fleet.request(run, 'pause');
    await fleet.pass(minuteMs);
    fleet.agents.losesKeepAlive = () => true;
    await fleet.request(run, 'resume');
    await fleet.after('c1/n1 validate');
    fleet.server.loseAll();
    expect(await said(fleet, run)).toContain('is started automatically');
    await fleet.pass(6.5 * minuteMs);
    expect(node.isStopped).toBe(false);
  });

  test('that has taken the replica over without a rescue', async () => {
    const { fleet, node } = await withNodeDown();
    const { input, inputDigest } = (await fleet.agents.recordOf(node))?.migration ?? {};
    fleet.server.loseAll();
    const args = [{ input, inputDigest }];
    void fleet.server.start({ type: 'migrateReplica', workflowId: member, args });
    await fleet.waits(member, 'approval');
    await fleet.pass(20 * minuteMs);
    expect(node.isStopped).toBe(true);
  });

  test('whose abandon was lost at first', async () => {
    const { fleet, run, node } = await withNodeDown();
    let lost = 0;
    fleet.agents.losesKeepAlive = (_, { holds }) => holds && (lost += 1) <= 3;
    await fleet.request(member, 'abandon');
    await fleet.ends(member);
    fleet.server.terminate(run);
    await fleet.pass(20 * minuteMs);
    expect(node.isStopped).toBe(true);
  });
});

describe('a rescue that fails [AVAIL-6] [AVAIL-7]', () => {
  test('is shown, notified once, and repeated within a minute', async () => {
    const { fleet, run, node } = await withNodeDown();
    vi.spyOn(fleet.control.model, 'check').mockReturnValue();
    const { sources } = new Resuming(fleet.server, fleet.control);
    const watch = new LostRolloutWatch();
    const look = () => fleet.during(watch.look(sources, fleet.control.store));
    fleet.server.loseAll();
    fleet.break('start c1/n1');
    for (let round = 0; round < 2; round += 1) await look();
    await fleet.until(() => fleet.agents.isHindered(node));
    await fleet.pass(20_000);
    const status = await said(fleet, run);
    expect(status).toContain('the rescue of c1/n1 has failed: The start hook of c1/n1 failed');
    expect(status).not.toContain('after five minutes');
    for (let round = 0; round < 2; round += 1) await look();
    expect(texts(fleet)).toEqual([
      expect.stringContaining('is interrupted'),
      expect.stringMatching(/^c1\/n1 is down, and the rescue .* --if-interrupted"\.$/),
    ]);
    fleet.repair();
    await fleet.pass(minuteMs);
    expect(node.isStopped).toBe(false);
  });
});

test('a rescue is notified once when the workflow is heard again [AVAIL-6]', async () => {
  const replica = { probeEverySeconds: null, rescueAfterSeconds: 60 };
  const { fleet, run, node } = await withNodeDown({ replica });
  fleet.control.storeDownUntilMs = Infinity;
  await fleet.waits(member, 'approval');
  fleet.agents.losesKeepAlive = () => true;
  await fleet.until(() => !node.isStopped);
  fleet.agents.losesKeepAlive = () => false;
  fleet.control.storeDownUntilMs = 0;
  expect(await fleet.ends(run)).toBe('finalized');
  expect(texts(fleet).filter((text) => text.includes('rescue'))).toEqual([
    expect.stringMatching(/^c1\/n1 was down while its workflow was silent.*serves again$/),
  ]);
});

describe('a local pause [OPS-19]', () => {
  const pause = (fleet: ScriptedFleet) =>
    fleet.during(
      pauseLocally(fleet.agents.storeOf(fleet.node('c1/n1')), { by: 'ann', reason: 'a disk' }),
    );
  const lift = (fleet: ScriptedFleet) =>
    fleet.during(resumeLocally(fleet.agents.storeOf(fleet.node('c1/n1')), 'ann'));
  const command = 'quorumshift resume --local c1/n1 --state-dir /state';

  test('holds a rollout through every resume and under a new workflow', async () => {
    const { fleet, run, node } = await withNodeDown();
    await pause(fleet);
    expect(await fleet.waits(member, 'paused')).toContain('ann paused it on its machine');
    const steps = [...fleet.steps];
    for (const workflowId of [run, member]) await fleet.request(workflowId, 'resume');
    await fleet.pass(10 * minuteMs);
    expect(texts(fleet).at(-1)).toContain(command);
    fleet.server.loseAll();
    expect(await said(fleet, run)).toContain(command);
    await fleet.pass(10 * minuteMs);
    await fleet.resume(run);
    await fleet.waits(member, 'paused');
    expect([fleet.steps, node.isStopped]).toEqual([steps, true]);
    await lift(fleet);
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.did('discard')).toEqual([]);
  });

  test('keeps the probes of a soak from rolling back a server that is being repaired', async () => {
    const fleet = await openFleet();
    const run = fleet.migrate('c1/n1', {
      probeEverySeconds: 20,
      probeFailures: 1,
      finalize: 'auto',
    });
    await fleet.after('c1/n1 probe');
    await pause(fleet);
    fleet.break('probe c1/n1');
    await fleet.waits(run, 'paused');
    await fleet.pass(10 * minuteMs);
    expect(fleet.status(run)?.actions).not.toContain('resume');
    expect(texts(fleet)).toEqual([expect.stringContaining(command)]);
    fleet.repair();
    await lift(fleet);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('holds a repeated start, which continues once it is lifted', async () => {
    const fleet = await openFleet({ clusters: 0 });
    const servers = new ScriptedServers(fleet, { undoFailedStart: true });
    const n1 = servers.members[0] ?? expect.unreachable();
    await fleet.during(servers.rollOut());
    n1.lacksSealUntilMs = Infinity;
    await fleet.until(() => servers.texts.length > 0);
    await fleet.during(pauseLocally(n1.openStore(), { by: 'ann', reason: '' }));
    await fleet.pass(minuteMs);
    n1.lacksSealUntilMs = 0;
    await fleet.pass(30 * minuteMs);
    expect(n1.hasProcess).toBe(false);
    expect(fleet.status(member)?.accounts).toEqual([
      expect.not.objectContaining({ start: 'repeated' }),
    ]);
    await fleet.during(resumeLocally(n1.openStore(), 'ann'));
    expect(await fleet.ends(member)).toBe('rolled-back');
  });
});

test('a fleet’s longest downtime includes the clusters that have not ended', async () => {
  const fleet = await openFleet({ finalize: 'manual' });
  const run = fleet.rollOut('fleet');
  await fleet.waits(run, 'finalize');
  const { downtimeMs } = fleet.status('cluster/c1')?.effect ?? {};
  expect(downtimeMs).toBeGreaterThan(0);
  expect(fleet.status(run)?.effect).toEqual({ downtimeMs });
});
