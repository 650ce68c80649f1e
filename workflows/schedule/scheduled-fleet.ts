/**
 * One run of a schedule: rolls the fleet out under an id that is derived from the scheduled time,
 * and lasts as long as that rollout, so that the schedule's overlap policy sees it.
 */
import { defineSearchAttributeKey, WorkflowExecutionAlreadyStartedError } from '@temporalio/common';
import {
  continueAsNew,
  sleep,
  startChild,
  workflowInfo,
  type ChildWorkflowHandle,
} from '@temporalio/workflow';

import {
  fleetWorkflowId,
  scheduledRolloutId,
  scheduleId,
  scheduleWatchWorkflowId,
} from '../../core/ids.ts';
import { strictTerms } from '../../core/migration/overrides.ts';
import type { migrateFleet } from '../fleet/workflow.ts';
import {
  lateRunSignal,
  type ScheduledFleetRequest,
  type ScheduledFleetResult,
} from '../messages.ts';
import { attributePairs } from '../shared/attributes.ts';
import { signalTo } from '../shared/outbox.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { rules } from './rules.ts';

/** The interval between checks of a rollout of the fleet that somebody else has started. */
const lookMs = 30_000;

/** As the catch-up window of a schedule whose runs do not wait, with some slack. */
const lateMs = 90_000;

const scheduledStart = defineSearchAttributeKey('TemporalScheduledStartTime', 'DATETIME');

export async function scheduledFleet(
  request: ScheduledFleetRequest,
): Promise<ScheduledFleetResult> {
  const { fleet, schedule, overlap } = request;
  const { typedSearchAttributes, startTime, lastResult, lastFailure } = workflowInfo();
  const at = typedSearchAttributes.get(scheduledStart) ?? startTime;
  const rolloutId = request.rolloutId ?? scheduledRolloutId(at);
  const store = storeCalls();
  const workflowId = fleetWorkflowId(fleet);
  const { busyUntilMs = 0 } = (lastResult ?? {}) as Partial<ScheduledFleetResult>;
  const hasWaited = busyUntilMs >= at.getTime() || lastFailure !== undefined;
  const isFirst = request.rolloutId === undefined;
  const isStartedLate = startTime.getTime() - at.getTime() > lateMs;
  let dueMs: number | undefined;
  let isMissed: boolean;
  if (isFirst && rules.countsFromDueTime()) {
    const isBuffered =
      overlap !== 'skip' && (busyUntilMs >= at.getTime() || (hasWaited && isStartedLate));
    dueMs = isBuffered || (await isTriggered(schedule)) ? undefined : at.getTime();
    const deadlineMs = (request.policy.deadlineSeconds ?? Infinity) * 1000;
    isMissed = dueMs !== undefined && Date.now() - dueMs > Math.min(lateMs, deadlineMs);
  } else {
    isMissed =
      overlap !== 'skip' && isFirst && isStartedLate && !hasWaited && rules.missesLateRuns();
  }
  if (isMissed) {
    const reason = `${rolloutId} was missed, because Temporal or the control worker did not start it in time`;
    await signalTo(scheduleWatchWorkflowId(schedule), lateRunSignal);
    await store.notify({ kind: 'failed', subject: `schedule/${schedule}`, text: reason });
    return { outcome: 'skipped', rolloutId, reason, busyUntilMs };
  }
  for (;;) {
    const started = await start(request, rolloutId, dueMs);
    if (started !== null)
      return { ...(await started.result()), rolloutId, busyUntilMs: Date.now() };
    const [run] = await store.describeRuns({ workflowIds: [workflowId] });
    const isOurs = run?.rolloutId === rolloutId;
    if (run?.state === 'running' && overlap === 'skip' && !isOurs) {
      const reason = `${rolloutId} was skipped, because rollout ${run.rolloutId ?? '?'} of fleet ${fleet} is in progress`;
      await store.notify({ kind: 'failed', subject: `schedule/${schedule}`, text: reason });
      return { outcome: 'skipped', rolloutId, reason };
    }
    // A run that waits for another rollout has its whole deadline afterwards.
    dueMs = undefined;
    await sleep(lookMs);
    // A rollout that soaks for a week keeps this run waiting for a week.
    if (workflowInfo().continueAsNewSuggested) {
      await continueAsNew<typeof scheduledFleet>({ ...request, rolloutId });
    }
  }
}

/** Whether an operator asked for this run. It waits for the store worker, as the rollout would. */
async function isTriggered(schedule: string): Promise<boolean> {
  const { triggered = [] } = await storeCalls().describeSchedule({
    schedule: scheduleId(schedule),
  });
  return triggered.includes(workflowInfo().workflowId);
}

/** Starts the fleet's rollout. Null while another rollout of the fleet runs. */
async function start(
  request: ScheduledFleetRequest,
  rolloutId: string,
  dueMs: number | undefined,
): Promise<ChildWorkflowHandle<typeof migrateFleet> | null> {
  const { fleet, schedule, snapshot, policy, searchAttributes = [] } = request;
  const requestedBy = `schedule ${schedule}`;
  const signed = signedOf(request);
  try {
    return await startChild<typeof migrateFleet>('migrateFleet', {
      workflowId: fleetWorkflowId(fleet),
      args: [
        {
          fleet,
          rolloutId,
          snapshot,
          policy,
          requestedBy,
          dueMs,
          searchAttributes,
          site: strictTerms,
          ...signed,
        },
      ],
      memo: { rolloutId, snapshot },
      typedSearchAttributes: attributePairs(searchAttributes, {
        QuorumshiftFleet: fleet,
        QuorumshiftState: 'running',
      }),
      parentClosePolicy: 'ABANDON',
      cancellationType: 'ABANDON',
      workflowIdReusePolicy: 'ALLOW_DUPLICATE',
    });
  } catch (error) {
    if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
    return null;
  }
}
