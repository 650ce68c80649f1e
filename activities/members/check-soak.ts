/**
 * Checks, during the soak, whether a migrated replica serves. It is not a step, and changes
 * nothing.
 */
import { fail } from '../../core/errors.ts';
import { lastSighting } from '../../core/migration/sighting.ts';
import type { Sighting } from '../../core/migration/step-facts.ts';
import { requireWanted } from '../../host/replicas/deletion-request.ts';
import type { BindingRecord, MigrationState } from '../../schemas/binding-record.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { requireUnpaused } from '../../storage/binding/migration/local-pause.ts';
import {
  checkAddressee,
  contextOf,
  recordStore,
  type AgentContext,
  type Attempt,
} from '../agent-context.ts';
import type { SoakAnswer, SoakRequest } from '../contract.ts';
import { hooksOf } from '../hooks/hook-step.ts';
import { probeTarget } from '../hooks/probe-target.ts';
import { revertedSetting } from '../server/site-steps.ts';
import { formerNode, lookAtNode, mostSeen } from '../server/started-node.ts';
import { checkDisk } from '../space/watch-space.ts';
import { inspectionOf } from '../steps/checks/copy-findings.ts';
import { changedByHand, signOfRepair } from '../steps/checks/repair-checks.ts';
import { alarmsOf } from '../steps/live/host-reports.ts';
import { sharedStatus, type StatusSource } from '../steps/live/storage-host-calls.ts';

/**
 * Runs the probe and, for a live replica, compares the append latency with its limit.
 * @throws `host.unreachable`, `hook.still-running`, `replica.deleted`; `record.superseded` when the
 *   migration is not in its soak, or belongs to another lease
 */
export async function checkSoak(
  context: AgentContext,
  request: SoakRequest,
  { signal }: Attempt,
): Promise<SoakAnswer> {
  checkAddressee(context, request);
  const store = recordStore(context, request);
  const record = await store.read();
  const migration = soaking(record, request);
  if (record !== null) await requireUnpaused(store, record);
  // A deleted replica throws. Reporting it as a failed probe would lead to a rollback.
  await requireWanted(store);
  const found = await signOfRepair(inspectionOf(contextOf(context, migration), migration));
  if (found !== null) {
    return { failure: changedByHand(context, { ...request, found }).message, isRepair: true };
  }
  const setting = await revertedSetting(context, migration, request);
  const status = sharedStatus(context, request.replica);
  const probed = await probeTarget(context, migration, signal);
  const { wrong = null, ...seen } = probed === null ? await lookAgain(context, migration) : {};
  const failure = probed ?? wrong ?? (await slowness(migration, status));
  const disk = await checkDisk(context, migration, { status });
  const alarms = migration.mode === 'live' && (await alarmsOf(status));
  return { failure, ...(setting && { setting }), ...seen, ...disk, ...alarms };
}

/**
 * Examines the node again if the probe after its start did not see everything, because the node may
 * have been started since (SITE-18).
 */
async function lookAgain(
  context: AgentContext,
  migration: Migration,
): Promise<{ readonly wrong?: string; readonly seen?: Sighting }> {
  const former = formerNode(migration);
  const seen = lastSighting(migration.results);
  if (seen === undefined || seen === mostSeen(former)) return {};
  const { replica } = migration.input;
  const node = { replica, uris: copiesOf(migration).new.uris };
  const serves = hooksOf(context, replica).probe !== 'none';
  const look = { node, former, serves };
  const verdict = await lookAtNode(contextOf(context, migration), look).catch(() => ({}));
  return 'wrong' in verdict
    ? { wrong: `the node is not itself on ${node.uris.log}: ${verdict.wrong}` }
    : verdict;
}

/**
 * Describes appends that exceed their latency limit; null if the appends are fast enough, or there
 * is no limit.
 */
async function slowness(
  { mode, input }: MigrationState,
  status: StatusSource,
): Promise<string | null> {
  const limit = input.policy.appendP99Ms;
  if (mode !== 'live' || limit === null) return null;
  const { appendP99Ms } = await status();
  if (appendP99Ms <= limit) return null;
  return `the append p99 of the last minute is ${appendP99Ms.toFixed(1)} ms, and the limit is ${limit} ms`;
}

function soaking(record: BindingRecord | null, request: SoakRequest): MigrationState {
  const migration = record?.migration ?? null;
  const isOwn = migration?.id === request.migrationId && record?.lease === request.lease;
  if (isOwn && migration.phase === 'soak') return migration;
  const actual = migration === null ? 'the migration has ended' : `it is in ${migration.phase}`;
  throw fail('record.superseded', { step: 'soak', migration: request.migrationId, actual });
}
