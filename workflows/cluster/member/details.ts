/** What a member's reports say besides the `MemberReport` that a status shows. */
import type { Account } from '../../../core/situation/answers.ts';
import type { SentMemberReport } from '../../messages.ts';

export class Details {
  /** The storage host's alarms in the last report. */
  alarms?: readonly string[] | undefined;
  outage?: SentMemberReport['outage'];
  account?: Account | undefined;
  /** The number of the last report that named a pause during a step. */
  pausedSeq?: number;
  /**
   * The number of the last report that said that the member had retried a failed start by itself.
   */
  restartedSeq?: number;
}

type Whole = { readonly details: Details };

export function noteDetails(
  { details }: Whole,
  news: Pick<Details, 'alarms' | 'outage' | 'account'>,
): void {
  Object.assign(details, news);
}

export function notePausedInStep({ details }: Whole, seq: number): void {
  details.pausedSeq = seq;
}

/**
 * Keeps the member failed although its node serves again, so that the rollout stops no other one
 * before a resume (AVAIL-3).
 */
export function noteRestarted({ details }: Whole, seq: number): void {
  details.restartedSeq = seq;
}
