/**
 * Wakes the runs that wait for a freeze when the freeze is lifted, because a lift changes only the
 * control store (OPS-21). Each store worker remembers the runs to which it has named a freeze. A
 * run that a worker forgets or misses still asks by itself, at most five minutes later
 * (hold-check.ts).
 */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import type { StoreActivities } from '../../activities/contract.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { freezeLifted } from '../../core/temporal/freeze-lifted.ts';

const lookMs = 2_000;
const signalsAtOnce = 10;
const signalMs = 5_000;

export class FrozenRuns {
  /** By workflow, the ids of the freezes in its last answer. */
  readonly #named = new Map<string, readonly string[]>();

  /** Wraps the activities so that the freezes in their answers are recorded. */
  noting<Activities extends Pick<StoreActivities, 'recallRun'>>(given: Activities): Activities {
    const recallRun: StoreActivities['recallRun'] = async (request) => {
      const answer = await given.recallRun(request);
      const ids = answer.freezes?.map(({ id }) => id) ?? [];
      if (ids.length > 0) this.#named.set(request.subject, ids);
      return answer;
    };
    return { ...given, recallRun };
  }

  /** Returns and forgets the workflows that know of a freeze which is no longer open. */
  async takeLifted({ freezes }: ControlStore): Promise<string[]> {
    // Copy the map before the query, because a later answer may name a freeze that the query has
    // not seen.
    const named = [...this.#named];
    if (named.length === 0) return [];
    const open = new Set((await freezes.open()).map(({ id }) => id));
    const lifted = named.filter(([, ids]) => ids.some((id) => !open.has(id)));
    for (const [workflowId] of lifted) this.#named.delete(workflowId);
    return lifted.map(([workflowId]) => workflowId);
  }

  /** Runs until `signal` is aborted. It reports no failure, because the runs ask by themselves. */
  async keepWaking(client: Client, store: ControlStore, signal: AbortSignal): Promise<void> {
    const wake = async (workflowId: string): Promise<void> => {
      if (signal.aborted) return;
      const send = () => client.workflow.getHandle(workflowId).signal(freezeLifted);
      await client.withDeadline(Date.now() + signalMs, send).catch(() => {});
    };
    while (await delay(lookMs, true, { signal }).catch(() => false))
      await pLimit(signalsAtOnce).map(await this.takeLifted(store).catch(() => []), wake);
  }
}
