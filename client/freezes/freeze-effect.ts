/**
 * Finds out how a new freeze affects the runs in progress. The freeze stands regardless of the
 * result (OPS-21).
 */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';
import pTimeout from 'p-timeout';

import { coverageOf } from '../../control/freezes/freeze-coverage.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { replicaText, replicaWorkflowId } from '../../core/ids.ts';
import type { Freeze } from '../../core/migration/freezes.ts';
import type { CreatedFreeze } from '../../schemas/http/freeze.ts';
import type { MigrationStatus } from '../../workflows/messages.ts';
import { storeReader } from '../resume/store-reader.ts';
import { mayHaveStoppedNode } from '../resume/pass-hold-on.ts';
import { MigrationClient } from '../temporal/migration-client.ts';
import { orphanedRuns } from '../temporal/orphaned-runs.ts';
import { allOf } from '../temporal/run-page.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';
import { freezeWait } from './freeze-wait.ts';

/** Somebody is waiting for the answer, perhaps during an outage of Temporal. */
const withinMs = 5_000;

const askedAtOnce = 16;

const unanswered = {
  down: null,
  warnings: ['Temporal does not answer. The freeze is stored, and applies when Temporal is back.'],
};

/**
 * @param client null if Temporal does not answer
 * @param id the id of the freeze that the request would create. The request may instead have found
 *   another freeze with the same name
 */
export async function freezeEffect(
  store: ControlStore,
  client: Client | null,
  freeze: Freeze,
  id: string,
): Promise<CreatedFreeze> {
  const wait = freezeWait({ store, client }, [freeze], (one) => one.id === id);
  const asked = client?.withDeadline(Date.now() + withinMs, () => downNodes(store, client, freeze));
  const answer = asked?.then((down) => ({ down, warnings: [] })).catch(() => unanswered);
  const [effect, found] = await Promise.all([
    wait,
    answer && pTimeout(answer, { milliseconds: withinMs, fallback: () => unanswered }),
  ]);
  return { freeze, ...effect, ...(found ?? unanswered) };
}

/** Lists the stopped nodes. Null if a run that may have stopped a node does not answer. */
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
