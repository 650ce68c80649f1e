/**
 * One run of a schedule: rolls the fleet out under an id that is derived from the scheduled time,
 * and lasts as long as that rollout, so that the schedule's overlap policy applies to the rollout.
 */
import { defineSearchAttributeKey, WorkflowExecutionAlreadyStartedError } from '@temporalio/common';
import {
  condition,
  continueAsNew,
  startChild,
  workflowInfo,
  type ChildWorkflowHandle,
} from '@temporalio/workflow';

import type { ScheduleAnswer } from '../../activities/contract.ts';
import {
  fleetWorkflowId,
  scheduledRolloutId,
  scheduleId,
  scheduleWatchWorkflowId,
} from '../../core/ids.ts';
import { freezeText } from '../../core/migration/freezes.ts';
import { decisionText } from '../../core/decisions/decision.ts';
import { strictTerms } from '../../core/migration/overrides.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { triggerRemedy } from '../../core/view/schedule-view.ts';
import type { ScheduledRunCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { migrateFleet } from '../fleet/workflow.ts';
import {
  lateRunSignal,
  runNewsSignal,
  type MigrateFleetResult,
  type RunNews,
  type ScheduledFleetRequest,
  type ScheduledFleetResult,
} from '../messages.ts';
import { attributePairs } from '../shared/attributes.ts';
import { keepMarked } from '../shared/checkpoint.ts';
import { signalTo } from '../shared/outbox.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { ofRun, storeCalls } from '../shared/store-calls.ts';
import { RunPermit } from './run-permit.ts';

/** The interval between checks of a rollout of the fleet that somebody else has started. */
const lookMs = 30_000;

/**
 * A run that starts later than this is missed. It is Temporal's catch-up window plus some slack.
 */
const lateMs = 90_000;

const scheduledStart = defineSearchAttributeKey('TemporalScheduledStartTime', 'DATETIME');

export async function scheduledFleet(
  argument: ScheduledFleetRequest | ScheduledRunCheckpoint,
): Promise<ScheduledFleetResult> {
  const state: ScheduledRunCheckpoint = {
    checkpoint: 1,
    kind: 'scheduled-run',
    inbox: [],
    ...argument,
  };
  const permit = new RunPermit(state);
  const checkpoint = (): ScheduledRunCheckpoint => {
    const { isTriggeredInPause, stop } = permit;
    return { ...state, isTriggeredInPause, ...(stop && { stop }) };
  };
  keepMarked(argument, checkpoint);
  const context = { state, permit, checkpoint };
  const result = await (state.beganAs === undefined
    ? runUnlessMissed(context)
    : untilEnded(context, state.beganAs));
  return { ...result, ...(permit.stop && { stoppedAtMs: permit.stop.atMs }) };
}

interface Context {
  readonly state: ScheduledRunCheckpoint;
  readonly permit: RunPermit;
  readonly checkpoint: () => ScheduledRunCheckpoint;
}

/**
 * Polls for the rollout's result, because a run that was handed over is no longer the rollout's
 * parent.
 */
async function untilEnded(
  { state, checkpoint }: Context,
  rolloutId: string,
): Promise<ScheduledFleetResult> {
  for (;;) {
    const result = await storeCalls().fleetResult({ fleet: state.fleet, rolloutId });
    if (result !== null)
      return { ...(result as MigrateFleetResult), rolloutId, busyUntilMs: Date.now() };
    if (workflowInfo().continueAsNewSuggested)
      await continueAsNew<typeof scheduledFleet>(checkpoint());
  }
}

interface Run extends ScheduledFleetRequest {
  readonly rolloutId: string;
}

async function runUnlessMissed(context: Context): Promise<ScheduledFleetResult> {
  const { state: request } = context;
  const { schedule, overlap } = request;
  const { typedSearchAttributes, startTime, lastResult, lastFailure } = workflowInfo();
  const at = typedSearchAttributes.get(scheduledStart) ?? startTime;
  const run = { ...request, rolloutId: request.rolloutId ?? scheduledRolloutId(at) };
  const { busyUntilMs = 0 } = (lastResult ?? {}) as Partial<ScheduledFleetResult>;
  const hasWaited = busyUntilMs >= at.getTime() || lastFailure !== undefined;
  const isFirst = request.rolloutId === undefined;
  const isStartedLate = startTime.getTime() - at.getTime() > lateMs;
  const isBuffered =
    overlap !== 'skip' && (busyUntilMs >= at.getTime() || (hasWaited && isStartedLate));
  const isDue = isFirst && !isBuffered && !(await isTriggered(schedule));
  const dueMs = isDue ? at.getTime() : undefined;
  const deadlineMs = (request.policy.deadlineSeconds ?? Infinity) * 1000;
  const isMissed = dueMs !== undefined && Date.now() - dueMs > Math.min(lateMs, deadlineMs);
  if (!isMissed) return runInTurn(run, context, dueMs);
  await signalTo(scheduleWatchWorkflowId(schedule), lateRunSignal);
  const why = `Temporal or the control worker did not start it in time. ${triggerRemedy(schedule)}`;
  return { ...(await giveUp(run, 'missed', why)), busyUntilMs };
}

/** Starts the fleet's rollout once no other rollout of the fleet is running. */
async function runInTurn(
  run: Run,
  { state, permit, checkpoint }: Context,
  dueMs: number | undefined,
): Promise<ScheduledFleetResult> {
  const { fleet, schedule, overlap, rolloutId } = run;
  for (let hasWaited = false; ; hasWaited = true) {
    const refusal = await permit.refusal(rolloutId);
    if (refusal !== null) {
      const remedy = refusal === 'paused' ? ` ${triggerRemedy(schedule)}` : '';
      const why = `schedule ${schedule} was ${refusal}.${remedy}`;
      return { ...(await giveUp(run, 'dropped', why)), busyUntilMs: Date.now() };
    }
    const { obstacle } = permit;
    if (obstacle !== undefined && 'freeze' in obstacle) return skipFor(run, obstacle);
    const ownId = permit.freeRolloutId ?? rolloutId;
    // Record the id first, because Temporal may start the rollout, and this workflow may be handed
    // over before it learns of the start.
    if (!obstacle) state.beganAs = ownId;
    // A run that waits for another rollout has its whole deadline afterwards.
    const started = obstacle ? null : await start(run, ownId, hasWaited ? undefined : dueMs);
    if (started !== null) {
      await report(run, 'began', ownId === rolloutId ? {} : { beganAs: ownId });
      return { ...(await started.result()), rolloutId: ownId, busyUntilMs: Date.now() };
    }
    delete state.beganAs;
    const [other] = await storeCalls().describeRuns({ workflowIds: [fleetWorkflowId(fleet)] });
    if (obstacle !== undefined && other?.state !== 'running') return skipFor(run, obstacle);
    if (other?.state === 'running' && overlap === 'skip') {
      const why = `rollout ${other.rolloutId ?? '?'} of fleet ${fleet} is in progress`;
      return giveUp(run, 'skipped', why);
    }
    // A run that has waited for another rollout is not late when it continues.
    state.rolloutId = rolloutId;
    if (!hasWaited) await report(run, 'waiting');
    await condition(() => permit.stop !== null, lookMs);
    // Continue as new, because this run may wait for a rollout that soaks for a week.
    if (workflowInfo().continueAsNewSuggested && permit.stop === null)
      await continueAsNew<typeof scheduledFleet>(checkpoint());
  }
}

function skipFor(
  run: Run,
  obstacle: NonNullable<ScheduleAnswer['obstacle']>,
): Promise<ScheduledFleetResult> {
  if ('freeze' in obstacle) return giveUp(run, 'skipped', freezeText(obstacle.freeze));
  const { rolloutId, subject, hold } = obstacle;
  const held = decisionText(hold, subject.startsWith('fleet/') ? 'it' : subjectText(subject));
  const why = `rollout ${rolloutId} of fleet ${run.fleet} is interrupted, and ${held}. Every run is skipped until that rollout has continued: follow "quorumshift fleet status ${run.fleet}".`;
  return giveUp(run, 'skipped', why);
}

async function report(
  { schedule, rolloutId }: Run,
  state: RunNews['state'],
  more: Pick<RunNews, 'beganAs' | 'reason'> = {},
): Promise<void> {
  const news = { rolloutId, state, atMs: Date.now(), ...more };
  await signalTo(scheduleWatchWorkflowId(schedule), runNewsSignal, news);
}

const fates = { missed: 'was missed', skipped: 'was skipped', dropped: 'did not begin' } as const;

async function giveUp(
  run: Run,
  state: keyof typeof fates,
  why: string,
): Promise<ScheduledFleetResult> {
  const { schedule, fleet, rolloutId } = run;
  const [subject, reason] = [
    `schedule/${schedule}`,
    `${rolloutId} ${fates[state]}, because ${why}`,
  ];
  await report(run, state, { reason: why });
  await storeCalls().notify(
    ofRun({ kind: 'failed', subject, text: reason }, { runId: rolloutId, isEnd: true }),
  );
  const line = {
    by: `schedule ${schedule}`,
    action: 'schedule.skip',
    subject,
    reason,
    digests: [],
    ending: {
      id: rolloutId,
      outcome: 'skipped',
      reason: why,
      endedMs: Date.now(),
      unbegun: { schedule, fleet, state },
    },
  };
  await storeCalls().audit({ id: `${subject}/${workflowInfo().runId}/skip`, ...line });
  return { outcome: 'skipped', rolloutId, reason };
}

/**
 * Whether an operator asked for this run. The call waits for the store worker, as the rollout
 * would.
 */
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
      memo: { rolloutId, snapshot, schedule },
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
