/**
 * Decides whether a run may still begin (OPS-13). Temporal does not record when a schedule was
 * paused, so a client signals the runs that exist at that moment. The run also reads its schedule
 * before each attempt, because a client may die first, and anyone can pause a schedule in Temporal
 * itself.
 */
import { workflowInfo } from '@temporalio/workflow';

import type { ScheduleAnswer } from '../../activities/contract.ts';
import { dueMsOf, scheduleId } from '../../core/ids.ts';
import type { ScheduledRunCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import {
  scheduleStoppedSignal,
  type ScheduledFleetResult,
  type ScheduleStop,
} from '../messages.ts';
import { onSignal, serveSignals } from '../shared/inbox.ts';
import { storeCalls } from '../shared/store-calls.ts';

export class RunPermit {
  stop: ScheduleStop | null;
  /**
   * Whether an operator triggered the run while its schedule was paused. Undefined until the
   * schedule has been read.
   */
  isTriggeredInPause: boolean | undefined;
  /** An id that no rollout of the fleet had at the last reading. */
  freeRolloutId: string | undefined;
  /** The freeze or hold that blocked the run at the last reading. */
  obstacle: ScheduleAnswer['obstacle'];
  readonly #schedule: string;
  readonly #fleet: string;
  readonly #snapshot: string;

  constructor(run: ScheduledRunCheckpoint) {
    const { schedule, fleet, snapshot, isTriggeredInPause } = run;
    this.#schedule = schedule;
    this.#fleet = fleet;
    this.#snapshot = snapshot;
    this.isTriggeredInPause = isTriggeredInPause;
    this.stop = run.stop ?? null;
    const onStop = onSignal(scheduleStoppedSignal, ({ how, atMs }) => {
      // The client's clock may be ahead, and the workflow's clock is behind if no worker ran.
      this.stop = { how, atMs: Math.min(atMs, Date.now()) };
    });
    serveSignals(run, [onStop]);
  }

  /** Why the run may not begin; null if it may begin now. */
  async refusal(rolloutId: string): Promise<ScheduleStop['how'] | null> {
    const { workflowId, startTime, lastResult } = workflowInfo();
    const found = await storeCalls().describeSchedule({
      schedule: scheduleId(this.#schedule),
      run: { fleet: this.#fleet, rolloutId, snapshot: this.#snapshot },
    });
    this.freeRolloutId = found.freeRolloutId;
    this.obstacle = found.obstacle;
    if (this.stop !== null) return this.stop.how;
    const { exists, paused = false, createdMs = 0, triggeredAtMs } = found;
    if (!exists || createdMs > startTime.getTime()) return 'deleted';
    // A run that Temporal buffered behind the previous run received no signal, so it reads the time
    // of the pause from the previous result.
    const { stoppedAtMs = 0 } = (lastResult ?? {}) as Partial<ScheduledFleetResult>;
    const isFirstReading = this.isTriggeredInPause === undefined;
    const isBeforePause = (triggeredAtMs?.[workflowId] ?? dueMsOf(rolloutId)) < stoppedAtMs;
    if (isFirstReading && isBeforePause) return 'paused';
    this.isTriggeredInPause ??= (triggeredAtMs?.[workflowId] ?? 0) > stoppedAtMs;
    this.isTriggeredInPause &&= paused;
    return paused && !this.isTriggeredInPause ? 'paused' : null;
  }
}
