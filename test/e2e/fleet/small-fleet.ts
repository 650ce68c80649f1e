/** A fleet of a few simulated clusters that ends with its test. */
import type { WorkflowHandle } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import { onTestFinished } from 'vitest';

import type { SignalToSend } from '../../../activities/control/send-signals.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import type { FleetStatus } from '../../../workflows/messages.ts';
import { placed, SimulatedFleet, simulatedRollouts } from '../../soak/fleet/simulated-fleet.ts';
import { eventually, statusOf } from '../support/eventually.ts';

interface SmallFleet {
  readonly names: readonly string[];
  readonly doomed: readonly string[];
  /** Of the Temporal server. */
  readonly settings?: Readonly<Record<string, number | boolean>>;
}

/** Fleet `f`, one cluster at a time, once it is as `holds` says. The stops of `doomed` fail. */
export async function rollOut(
  { names, doomed, settings = {} }: SmallFleet,
  holds: (status: FleetStatus) => boolean,
): Promise<SimulatedFleet> {
  const policy = rolloutPolicySchema.parse({
    target: 'memory://new-{cluster}-{member}',
    waves: [{ clusters: '100%' }],
    concurrency: { clusters: 1 },
    failureBudget: doomed.length,
    soakSeconds: 0,
    finalize: 'manual',
  });
  const rollouts = simulatedRollouts({ names, members: 3, machines: 3, rolloutId: 'r', policy });
  const fleet = await SimulatedFleet.start({
    bin: process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '',
    machines: { failingShare: 0, seed: 1, entries: 5, machines: placed(rollouts) },
    doomed,
    settings,
    log: () => {},
  });
  onTestFinished(() => fleet.close());
  const snapshot = await fleet.snapshot(rollouts);
  await fleet.client.start({ fleet: 'f', rolloutId: 'r', snapshot, policy, requestedBy: 'test' });
  await until(fleet, holds);
  return fleet;
}

export async function until({ client }: SimulatedFleet, holds: (status: FleetStatus) => boolean) {
  await eventually(holds.name, async () => holds(await statusOf(client, 'f')));
}

/** What a run has given to the activity of this name, call by call. */
export async function callsOf<Request>(run: WorkflowHandle, name: string): Promise<Request[]> {
  const { events } = await run.fetchHistory();
  return (events ?? []).flatMap(({ activityTaskScheduledEventAttributes: call }) => {
    const [input] = call?.input?.payloads ?? [];
    if (call?.activityType?.name !== name || input === undefined) return [];
    return [defaultPayloadConverter.fromPayload<Request>(input)];
  });
}

/** Whom this run of a fleet has sent signals, batch by batch. */
export async function batchesOf(run: WorkflowHandle): Promise<string[][]> {
  const calls = await callsOf<{ signals: SignalToSend[] }>(run, 'sendSignals');
  return calls.map(({ signals }) => signals.map(({ workflowId }) => workflowId));
}

export const haveMoved = ({ waiting }: FleetStatus) => waiting?.kind === 'finalize';
export const haveFailed = ({ counts, clusters }: FleetStatus) =>
  counts.failed === 2 && clusters.every(({ waiting }) => waiting?.kind === 'stopped');
export const failing = { names: ['a', 'b'], doomed: ['a', 'b'] };
