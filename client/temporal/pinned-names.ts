/**
 * The digest of a pinned configuration covers the rollout's id and its requester, besides the
 * files. This reads both from the runs and schedules that follow one.
 */
import { ScheduleNotFoundError, type Client } from '@temporalio/client';
import { z } from 'zod';

import {
  describeWorkflow,
  lenientClient,
  payloadValue,
} from '../../activities/control/describe-workflow.ts';
import { fleetWorkflowId, scheduleId } from '../../core/ids.ts';
import { settingsOf } from './schedule-settings.ts';

export interface PinnedName {
  /** Who follows it, for messages. */
  readonly of: string;
  readonly snapshot: string;
  readonly rolloutId: string;
  readonly requestedBy: string;
}

const named = z.object({ fleet: z.string(), snapshot: z.string(), requestedBy: z.string() });
const requestSchema = named.extend({ rolloutId: z.string() });

export async function pinnedNames(client: Client, fleet: string): Promise<PinnedName[]> {
  const run = await requestOf(client, fleet);
  const names = run === null ? [] : [{ ...run, of: `rollout ${run.rolloutId}` }];
  const { schedule: schedules } = lenientClient(client);
  for await (const { scheduleId: id, memo } of schedules.list()) {
    if (!named.safeParse(memo).success) continue;
    const described = await schedules
      .getHandle(id)
      .describe()
      .catch((error: unknown) => {
        // The list lags behind a deletion.
        if (error instanceof ScheduleNotFoundError) return null;
        throw error;
      });
    const { data } = named.safeParse(described && settingsOf(described));
    if (data?.fleet !== fleet) continue;
    const rolloutId = described?.action.memo?.['pinnedId'];
    if (typeof rolloutId !== 'string') continue;
    const of = `schedule ${id.slice(scheduleId('').length)}`;
    names.push({ ...data, rolloutId, of });
  }
  return names;
}

async function requestOf(client: Client, fleet: string) {
  const workflowId = fleetWorkflowId(fleet);
  if ((await describeWorkflow(client, workflowId)) === null) return null;
  const { history } = await client.workflowService.getWorkflowExecutionHistory({
    namespace: client.options.namespace,
    execution: { workflowId },
    maximumPageSize: 1,
  });
  const input = history?.events?.[0]?.workflowExecutionStartedEventAttributes?.input?.payloads?.[0];
  const given = payloadValue(input) as { state?: { request: unknown } } | null;
  return requestSchema.safeParse(given?.state?.request ?? given).data ?? null;
}
