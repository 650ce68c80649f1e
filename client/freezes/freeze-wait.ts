/** Finds out how long permissions that were given before a freeze stay valid (OPS-21). */
import type { Client } from '@temporalio/client';

import { describeWorkflow, lenientClient } from '../../activities/control/describe-workflow.ts';
import { coverageOf, pinnedNames } from '../../control/freezes/freeze-coverage.ts';
import { rolloutSubjects, unendedRuns } from '../../control/runs/open-rollouts.ts';
import type { RunPast } from '../../control/runs/run-past.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { freezeTakesEffectMs, type Freeze } from '../../core/migration/freezes.ts';
import type { FreezeWait } from '../../schemas/http/freeze.ts';

/** A freeze gets its `createdMs` when it is checked, and is stored within this time. */
const storedWithinMs = 60_000;

const temporalMs = 2_000;

const query = `ExecutionStatus = 'Running' AND WorkflowType IN ('migrateCluster', 'migrateReplica')`;

type IsCovered = (cluster: string) => boolean;

/**
 * Returns when the last of these stored freezes takes effect. A freeze that begins after all
 * permissions have expired needs no wait.
 * @param client null if Temporal does not answer
 * @param isNew true for a freeze that the caller has just stored, false for one that already
 *   existed
 */
export async function freezeWait(
  { store, client }: { readonly store: ControlStore; readonly client: Client | null },
  freezes: readonly Freeze[],
  isNew: (freeze: Freeze) => boolean,
): Promise<FreezeWait> {
  const nowMs = await store.freezes.now();
  const expiryOf = (one: Freeze): number =>
    Math.min(nowMs, isNew(one) ? nowMs : one.createdMs + storedWithinMs) + freezeTakesEffectMs;
  const early = freezes.filter((one) => expiryOf(one) > Math.max(nowMs, one.fromMs ?? 0));
  // The freezes are stored, so a failure here must not look like a failure to freeze.
  const mustWait = early.length > 0 && (await hasRun(store, client, early).catch(() => true));
  const expiresMs = Math.max(nowMs, ...(mustWait ? early.map(expiryOf) : []));
  const beginsMs = Math.min(...freezes.map(({ fromMs }) => fromMs ?? 0));
  return { effectiveMs: Math.max(expiresMs, beginsMs), waitMs: expiresMs - nowMs };
}

async function hasRun(
  store: ControlStore,
  client: Client | null,
  freezes: readonly Freeze[],
): Promise<boolean> {
  const coverage = await coverageOf(store);
  const isCovered: IsCovered = (cluster) => freezes.some((one) => coverage.covers(one, cluster));
  const open = await openRuns(store, isCovered);
  if (open.some(({ isAbandoned }) => !isAbandoned)) return true;
  const asked = client?.withDeadline(Date.now() + temporalMs, () => isRunning(client, isCovered));
  // Only Temporal knows whether the parts of an abandoned rollout still run.
  return (await asked?.catch(() => null)) ?? open.length > 0;
}

function nameIn(subject: string): string {
  return subject.split('/')[1] ?? '';
}

async function openRuns(store: ControlStore, isCovered: IsCovered): Promise<RunPast[]> {
  const all = [...(await store.audit.unendedMigrations()), ...(await rolloutSubjects(store))];
  const isFleet = (subject: string): boolean => subject.startsWith('fleet/');
  const subjects = all.filter((subject) => isFleet(subject) || isCovered(nameIn(subject)));
  const covered: RunPast[] = [];
  for (const run of await unendedRuns(store, subjects)) {
    const name = nameIn(run.subject);
    const pinned = { fleet: name, rolloutId: run.id };
    const clusters = isFleet(run.subject) ? await pinnedNames(store, pinned) : [name];
    if (clusters.some(isCovered)) covered.push(run);
  }
  return covered;
}

/**
 * Asks Temporal whether a covered run is in progress. The store lacks a run that has just begun, or
 * that is newer than a restored backup.
 */
async function isRunning(client: Client, isCovered: IsCovered): Promise<boolean> {
  for await (const { workflowId } of lenientClient(client).workflow.list({ query })) {
    // Temporal's list lags, so describe the run to get its current state.
    const run = isCovered(nameIn(workflowId)) ? await describeWorkflow(client, workflowId) : null;
    if (run?.status.name === 'RUNNING') return true;
  }
  return false;
}
