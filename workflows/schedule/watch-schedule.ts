/**
 * Reports a schedule's missed runs, which could not begin within the catch-up window because the
 * server was down. A missed run cannot report itself, and a one-time schedule has no later run that
 * could.
 *
 * The server counts neither a late run of a `buffer-one` schedule, nor a run that no control worker
 * took in time. Such a run reports itself. This workflow counts those runs in its memo, which
 * clients read without a worker. The memo also says what became of the recent runs.
 */
import { continueAsNew, sleep, upsertMemo, workflowInfo } from '@temporalio/workflow';

import { scheduleId, scheduleWatchWorkflowId } from '../../core/ids.ts';
import { triggerRemedy } from '../../core/view/schedule-view.ts';
import type { WatcherCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import { lateRunSignal, runNewsSignal, type WatchScheduleRequest } from '../messages.ts';
import { keepMarked } from '../shared/checkpoint.ts';
import { onSignal, serveSignals } from '../shared/inbox.ts';
import { storeCalls } from '../shared/store-calls.ts';

/**
 * The delay after a run's scheduled time. Once the catch-up window of a minute has passed, it is
 * known whether the run has begun.
 */
const afterRunMs = 90_000;

/** A schedule that is changed, or deleted, is detected after this time at the latest. */
const longestSleepMs = 24 * 60 * 60_000;

/** The memo keeps as many recent runs as Temporal lists for a schedule. */
const recentRuns = 10;

export async function watchSchedule(
  argument: WatchScheduleRequest | WatcherCheckpoint,
): Promise<void> {
  const { schedule } = argument;
  const store = storeCalls();
  const unbegun = {
    checkpoint: 1,
    kind: 'watcher',
    inbox: [],
    told: 0,
    late: 0,
    runs: [],
  } as const;
  const state: WatcherCheckpoint = { ...unbegun, ...argument };
  if (state.late > 0) upsertMemo({ late: state.late });
  if (state.runs.length > 0) upsertMemo({ runs: state.runs });
  serveSignals(state, [
    onSignal(lateRunSignal, () => {
      state.late += 1;
      upsertMemo({ late: state.late });
    }),
    onSignal(runNewsSignal, (news) => {
      const others = state.runs.filter((one) => one.rolloutId !== news.rolloutId);
      state.runs = [...others, news].slice(-recentRuns);
      upsertMemo({ runs: state.runs });
    }),
  ]);
  keepMarked(argument, () => state);
  for (;;) {
    const { exists, missed, nextAtMs } = await store.describeSchedule({
      schedule: scheduleId(schedule),
    });
    if (!exists) return;
    if (missed > state.told) {
      const text = `${missed - state.told} runs of schedule ${schedule} were missed, because Temporal was down when they were due. ${triggerRemedy(schedule)}`;
      const subject = scheduleWatchWorkflowId(schedule);
      await store.notify({ kind: 'failed', subject, text });
    }
    state.told = missed;
    if (workflowInfo().continueAsNewSuggested) {
      await continueAsNew<typeof watchSchedule>(state);
    }
    const untilNextMs = nextAtMs === null ? longestSleepMs : nextAtMs - Date.now() + afterRunMs;
    await sleep(Math.min(longestSleepMs, Math.max(afterRunMs, untilNextMs)));
  }
}
