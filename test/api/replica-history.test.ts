import { expect, onTestFinished, test } from 'vitest';

import { MovingReplicas } from '../../api/events/moving-replicas.ts';
import { ReplicaHistory, type HistoryLimits } from '../../api/events/replica-history.ts';
import { eventually } from '../e2e/support/eventually.ts';

const replica = (member: string) => ({ cluster: 'kv', member });

/** Each measurement is its own number. That of the member `down` fails. */
function historyWith(limits: Partial<HistoryLimits>) {
  const measured: string[] = [];
  const times = { everyMs: 5, watchedMs: Infinity, laterEveryMs: 5, followedMs: Infinity };
  const history = new ReplicaHistory(
    async ({ member }) => {
      if (member === 'down') throw new Error('no agent');
      return { latency: null, copyBytesPerSecond: measured.push(member) };
    },
    { ...times, measured: 10, kept: 10, samples: 3, ...limits },
  );
  onTestFinished(() => history.close());
  const until = (count: number) => eventually('samples', async () => measured.length >= count);
  return { history, measured, until };
}

test('keeps the newest samples of a replica, also while nobody reads them', async () => {
  const { history, measured, until } = historyWith({});
  history.read(replica('n1'));
  await until(6);
  const values = history.read(replica('n1')).samples.map((one) => one.copyBytesPerSecond);
  expect(values).toEqual([2, 1, 0].map((back) => measured.length - back));
});

test('measures and keeps only the replicas that were last asked for', async () => {
  const { history, measured, until } = historyWith({ measured: 1, kept: 2 });
  for (const member of ['n1', 'n2', 'n3', 'n2']) history.read(replica(member));
  await until(4);
  expect(new Set(measured)).toEqual(new Set(['n2']));
  expect(['n1', 'n3'].map((member) => history.has(replica(member)))).toEqual([false, true]);
});

test('says why a measurement has failed', async () => {
  const { history } = historyWith({});
  const problem = await eventually('a problem', async () => history.read(replica('down')).problem);
  expect(problem).toBe('no agent');
});

test('a migration is followed while it runs steps, and not while it waits or soaks', () => {
  const moving = new MovingReplicas();
  const among = (...listed: readonly (readonly [string, string])[]) =>
    moving
      .among(
        listed.map(([phase, state], i) => ({
          workflowId: `replica/kv/n${i + 1}`,
          attribute: (name) => (name === 'QuorumshiftPhase' ? phase : state),
        })),
      )
      .map(({ member }) => member);
  const [copies, asks] = [
    ['copy', 'running'],
    ['swap', 'waiting-approval'],
  ] as const;
  const soaks = ['soak', 'waiting-soak'] as const;
  expect(among(copies, asks, soaks)).toEqual(['n1']);
  // The cutover of n2 and all of n4 took place between two lists.
  expect(among(copies, soaks, ['soak-validate', 'running'], soaks)).toEqual(['n1', 'n2', 'n4']);
});
