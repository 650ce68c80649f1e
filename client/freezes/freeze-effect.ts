/** Finds out what a new freeze means now. The freeze stands whatever is found (OPS-21). */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';
import pTimeout from 'p-timeout';

import { coverageOf } from '../../control/freezes/freeze-coverage.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import {
  controlTaskQueue,
  releaseOfPoller,
  replicaText,
  replicaWorkflowId,
} from '../../core/ids.ts';
import { freezeTakesEffectMs, type Freeze } from '../../core/migration/freezes.ts';
import { isOlder } from '../../core/text/versions.ts';
import type { CreatedFreeze } from '../../schemas/http/freeze.ts';
import type { MigrationStatus } from '../../workflows/messages.ts';
import { storeReader } from '../resume/store-reader.ts';
import { mayHaveStoppedNode } from '../resume/pass-hold-on.ts';
import { MigrationClient } from '../temporal/migration-client.ts';
import { orphanedRuns } from '../temporal/orphaned-runs.ts';
import { recentPollers } from '../temporal/recent-pollers.ts';
import { allOf } from '../temporal/run-page.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';

/** The first release whose control worker asks for freezes. */
const obeyingRelease = '0.15.0';

/** Somebody is waiting for the answer, perhaps during an outage of Temporal. */
const withinMs = 5_000;

const askedAtOnce = 16;

/** @param client null if Temporal does not answer */
export async function freezeEffect(
  store: ControlStore,
  client: Client | null,
  freeze: Freeze,
): Promise<CreatedFreeze> {
  const ask = <Answer>(work: (temporal: Client) => Promise<Answer>): Promise<Answer | null> => {
    if (client === null) return Promise.resolve(null);
    const asked = client.withDeadline(Date.now() + withinMs, () => work(client));
    return pTimeout(
      asked.catch(() => null),
      { milliseconds: withinMs, fallback: () => null },
    );
  };
  const effectiveMs = Math.max(freeze.fromMs ?? 0, Date.now() + freezeTakesEffectMs);
  const [workers, down] = await Promise.all([
    ask((temporal) => recentPollers(temporal, { name: controlTaskQueue, kind: 'workflow' })),
    ask((temporal) => downNodes(store, temporal, freeze)),
  ]);
  return { freeze, effectiveMs, down, warnings: warningsAbout(workers) };
}

function warningsAbout(workers: readonly string[] | null): string[] {
  if (workers === null)
    return [
      `Temporal does not answer, so the control workers are unknown. One that is older than ${obeyingRelease} ignores freezes.`,
    ];
  return workers
    .filter((worker) => isOlder(releaseOfPoller(worker) ?? '0', obeyingRelease))
    .map(
      (worker) =>
        `The control worker ${worker} is older than ${obeyingRelease}, and ignores freezes. Upgrade or stop it, or pause the runs.`,
    );
}

/** Null if a run that may have stopped a node does not answer. */
async function downNodes(
  store: ControlStore,
  client: Client,
  freeze: Freeze,
): Promise<string[] | null> {
  const options = { client, runs: storeReader(store) };
  const [sources, migrations] = [new TemporalSources(options), new MigrationClient(options)];
  const [coverage, running, interrupted] = await Promise.all([
    coverageOf(store),
    allOf(Infinity, (page) => migrations.page({ ...page, limit: 1000, state: 'running' })),
    orphanedRuns(options, []),
  ]);
  const isCovered = (name: string): boolean => coverage.covers(freeze, name.split('/')[0] ?? '');
  const moving = running.filter(
    ({ replica, run, phase }) =>
      isCovered(replica.cluster) && mayHaveStoppedNode({ run, outcome: null, phase: phase ?? '' }),
  );
  const down = new Set<string>();
  const answers = await pLimit(askedAtOnce).map(moving, async ({ replica }) => {
    const status = await sources.status<MigrationStatus>(replicaWorkflowId(replica));
    if (status !== null && isDownOrStopping(status)) down.add(replicaText(replica));
    return status;
  });
  const situations = (interrupted?.rollouts ?? []).flatMap(({ situation }) => situation ?? []);
  for (const name of situations.flatMap((one) => one.down).filter(isCovered)) down.add(name);
  const isUnchecked = situations.some(({ unchecked }) => unchecked.some(isCovered));
  return answers.includes(null) || isUnchecked ? null : [...down].toSorted();
}

function isDownOrStopping({ accounts, phase, waiting }: MigrationStatus): boolean {
  return accounts?.[0]?.isDown === true || (phase === 'stop' && waiting === null);
}
