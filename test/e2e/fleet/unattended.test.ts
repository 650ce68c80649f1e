/** A fleet that nobody watches: clusters that cannot begin, and a control worker that is gone. */
import { stripVTControlCharacters } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { fleetView } from '../../../core/view/fleet-view.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { enforceSigning, signedCli } from '../signing/signing-fleet.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

describe.skipIf(missing('temporal'))('without attention', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;
  const start = async (id: string, policy: Record<string, unknown>, ...clusters: string[]) => {
    const files = await fleet.files({ finalize: 'auto', ...policy });
    await signedCli(fleet, 'fleet', 'start', 'f', '--id', id, ...files, '--clusters', ...clusters);
  };
  const untilWaiting = (kind: string) =>
    fleet.until('f', kind, ({ clusters }) => clusters[0]?.waiting?.kind === kind);

  beforeAll(async () => {
    const clusters = ['a', 'b'];
    fleet = await FleetEnvironment.create({
      machines: 1,
      clusters,
      withOneLeft: clusters,
      withPrograms: ['b'],
    });
    await enforceSigning(fleet);
    await fleet.run(['control']);
  });

  afterAll(() => fleet.close());

  test('a deadline ends a rollout whose machine is gone [ROLL-7]', async () => {
    const files = await fleet.files({ deadlineSeconds: 1 });
    await signedCli(fleet, 'cluster', 'start', 'a', ...files);
    expect(await fleet.clusters.result('a')).toMatchObject({
      outcome: 'partly',
      members: { n2: 'skipped' },
    });
    await fleet.run(['m1']);
  });

  test('a skip ends the rollout of a refused or unhealthy cluster, and needs its name [ROLL-7]', async () => {
    await start('refused', { target: 'rocksdb:///not-allowed/{member}' }, 'a');
    await untilWaiting('failed');
    await expect(fleet.cli('fleet', 'skip', 'f', 'aa')).rejects.toThrow(
      'must be part of the rollout',
    );
    await fleet.client.skip('f', 'a');
    expect(await fleet.clusters.result('a')).toMatchObject({ reason: 'an operator skipped it' });
    expect(await fleet.outcome('f')).toBe('partly');

    await fleet.changeViews('a', { changePending: true });
    await start('unhealthy', {}, 'a');
    await untilWaiting('health');
    const { actions, waves } = fleetView(await fleet.client.status('f'));
    expect([actions.includes('skip'), waves[0]?.clusters[0]?.canSkip]).toEqual([true, true]);
    await fleet.client.skip('f', 'a');
    expect(await fleet.outcome('f')).toBe('partly');

    await start(
      'patient',
      { target: 'rocksdb:///not-allowed/{member}', skipBlockedAfterSeconds: '1h' },
      'a',
    );
    await untilWaiting('health');
    expect(await fleet.cli('fleet', 'status', 'f')).toContain('preflight checks failed');
    await fleet.client.skip('f', 'a');
    expect(await fleet.outcome('f')).toBe('partly');
    expect(stripVTControlCharacters(await fleet.cli('fleet', 'status', 'f'))).toMatch(
      / a skipped\n.*an operator skipped it/,
    );
  });

  test('a blocked cluster is reported, and the next one is rescued and retried [ROLL-7] [AVAIL-6]', async () => {
    const replica = { probeEverySeconds: null, rescueAfterSeconds: '10s' };
    const hold = await fleet.holdStop('b');
    await start('weekly', { skipBlockedAfterSeconds: '2s', replica }, 'a', 'b');
    await fleet.untilNotified(/^fleet\/f failed: a was skipped, and is unchanged: .*change/);
    await hold.reached();
    expect(await fleet.cli('cluster', 'status', 'a')).toMatch(/skipped.*change/s);
    await fleet.kill('control');
    // The hook never ends by itself, so the rescue has to end its step.
    const ended = async () => (await fleet.storeOf('b', 'n2').read())?.lastEnded;
    expect(await eventually('the rescue', ended)).toMatchObject({
      id: 'weekly-s1',
      result: 'rolled-back',
    });

    await hold.release();
    await fleet.run(['control']);
    expect(await fleet.outcome('f')).toBe('partly');
    expect(await ended()).toMatchObject({ id: 'weekly-s2', result: 'finalized' });
    await fleet.untilNotified(/^replica\/b\/n2 ended: b\/n2 was down .* serves again$/);
    const notices = await fleet.notices();
    expect(notices.join()).not.toMatch(/b failed|of b has stopped/);
    expect(notices.filter((one) => / (is|was) down/.test(one))).toHaveLength(1);
  });

  test('a cluster that an earlier run has touched is not skipped [ROLL-7]', async () => {
    await fleet.changeViews('a', { changePending: false });
    const files = await fleet.files({ skipBlockedAfterSeconds: 2 });
    await signedCli(fleet, 'cluster', 'start', 'a', '--id', 'touched', ...files);
    await fleet.untilCluster('a', 'the soak', ({ stage }) => stage === 'soaking');
    for (const id of ['cluster/a', 'replica/a/n2']) await fleet.workflow(id).terminate('test');
    await fleet.kill('m1');
    await signedCli(fleet, 'cluster', 'start', 'a', '--id', 'touched', ...files);
    const names = async () => {
      const { events } = await fleet.workflow('cluster/a').fetchHistory();
      return (events ?? []).flatMap(
        (one) => one.activityTaskScheduledEventAttributes?.activityType?.name ?? [],
      );
    };
    await eventually('it waits again', async () => /wasTouched.*ping/.test((await names()).join()));
    const { status } = await fleet.clusters.status('a');
    expect(status).toMatchObject({ outcome: null, waiting: { kind: 'host-unreachable' } });
  });
});
