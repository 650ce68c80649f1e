/**
 * Writes a run's checkpoint into its history, where the handover finds it without this release's
 * code and without the control store (OPS-24). A mark is the result of a local activity, so it is
 * written with the workflow task that has changed the state. A mark has only the changed fields,
 * because the history of a soak would otherwise repeat the input with every probe.
 */
import { CancellationScope, condition, proxyLocalActivities } from '@temporalio/workflow';

import type { MarkActivities } from '../../activities/control/mark-checkpoint.ts';
import type { Ledger } from '../../core/decisions/ledger.ts';
import type {
  Checkpoint,
  InboxMessage,
  InFlight,
  Mark,
} from '../../schemas/checkpoint/checkpoint.ts';
import type { LogState } from './audit-log.ts';

/** Whether a workflow's argument is a checkpoint, and not the request for a new run. */
export function isCheckpoint<Argument extends object>(
  argument: Argument,
): argument is Extract<Argument, Checkpoint> {
  return 'checkpoint' in argument;
}

/**
 * Writes a mark whenever the checkpoint changes, until the workflow ends.
 * @param argument the workflow's argument. If it is a checkpoint, the first mark need not repeat it
 */
export function keepMarked(argument: object, present: () => Checkpoint): void {
  const { markCheckpoint } = proxyLocalActivities<MarkActivities>({ startToCloseTimeout: 10_000 });
  let marked = isCheckpoint(argument) ? JSON.stringify(argument) : '{}';
  void CancellationScope.nonCancellable(async () => {
    for (;;) {
      await condition(() => JSON.stringify(present()) !== marked);
      const [before, now] = [JSON.parse(marked) as object, present()];
      marked = JSON.stringify(now);
      await markCheckpoint(markOf(before, now));
    }
  });
}

function markOf(before: object, now: Checkpoint): Mark {
  const texts = new Map(Object.entries(before).map(([name, one]) => [name, JSON.stringify(one)]));
  const fields = Object.entries(now).filter(([, one]) => one !== undefined);
  const changed = fields.filter(([name, one]) => JSON.stringify(one) !== texts.get(name));
  for (const [name] of fields) texts.delete(name);
  return { changed: Object.fromEntries(changed), removed: [...texts.keys()] };
}

/**
 * The part of a workflow's state that holds the messages that were received but not yet applied.
 */
export interface Receiving<Request> {
  inbox: readonly InboxMessage[];
  operationIds: readonly string[];
  decisions: Ledger;
  readonly log: LogState<Request>;
}

/**
 * Returns the pending messages and audit lines for a checkpoint. The `end` line is omitted, because
 * the workflow that continues the run writes that line again.
 */
export function inFlightOf({
  inbox,
  operationIds,
  decisions,
  log,
}: Receiving<Pick<InboxMessage, 'name' | 'given'>>): Pick<
  InFlight,
  'inbox' | 'lines' | 'operationIds' | 'decisions'
> {
  return { inbox, operationIds, decisions, lines: log.lines.filter(({ entry }) => !entry.ending) };
}

export function restoreInFlight<Request>(state: Receiving<Request>, given: InFlight): void {
  state.inbox = given.inbox;
  state.operationIds = given.operationIds;
  state.decisions = given.decisions;
  // These requests were checked when the run accepted them.
  state.log.lines = given.lines as LogState<Request>['lines'];
}
