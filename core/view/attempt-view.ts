/** How the running attempt of a step is doing, by what Temporal last heard from its agent. */
import { isSilent } from '../temporal/stalled-progress.ts';
import { durationText } from '../text/amount-text.ts';

interface ReportedAttempt {
  readonly taken: boolean;
  readonly scheduledAt: string | null;
  readonly heartbeatAt: string | null;
  readonly lastFailure: string | null;
}

export interface AttemptView {
  readonly heard: string;
  /** How long its agent has been unresponsive; null if it is not. */
  readonly awayMs: number | null;
  /** It has failed before, or its agent does not respond. */
  readonly isTroubled: boolean;
}

/** If no agent has picked up a step within this time, the agent counts as unresponsive. */
const takenWithinMs = 5_000;

export function attemptView(attempt: ReportedAttempt, nowMs: number): AttemptView {
  const { taken, scheduledAt, lastFailure } = attempt;
  const waitedMs = taken || scheduledAt === null ? 0 : nowMs - Date.parse(scheduledAt);
  const awayMs = waitedMs > takenWithinMs ? waitedMs : null;
  const isTroubled = lastFailure !== null || awayMs !== null || isSilent(attempt, nowMs);
  return { heard: heardFrom(attempt, nowMs), awayMs, isTroubled };
}

function heardFrom({ taken, heartbeatAt, scheduledAt }: ReportedAttempt, nowMs: number): string {
  if (!taken) {
    const waitsMs = Date.parse(scheduledAt ?? '') - nowMs;
    return waitsMs > 0 ? `retrying in ${durationText(waitsMs)}` : 'not started yet';
  }
  if (heartbeatAt === null) return 'running';
  return `last report ${durationText(Math.max(0, nowMs - Date.parse(heartbeatAt)))} ago`;
}
