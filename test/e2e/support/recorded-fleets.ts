/** The fleets whose histories are kept: how each is recorded, and under which names. */
import type { Client, WorkflowExecutionInfo } from '@temporalio/client';
import { expect } from 'vitest';

import { FreezeClient } from '../../../client/freezes/freeze-client.ts';
import { requireGates } from '../../../client/temporal/check-gates.ts';
import { MachineClient } from '../../../client/temporal/machine-client.ts';
import { requirePinned } from '../../../client/temporal/require-pinned.ts';
import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { TemporalSources } from '../../../client/temporal/temporal-sources.ts';
import { decisionOf } from '../../../core/decisions/decision.ts';
import { clusterWorkflowId, fleetWorkflowId, replicaWorkflowId } from '../../../core/ids.ts';
import type { ClusterStatus } from '../../../workflows/messages.ts';
import type { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { lostMachine, returningMachine } from '../fleet/lost-machine.ts';
import { lostRollback } from '../fleet/lost-rollback.ts';
import { eventually } from './migration-environment.ts';
import { resumeAsAdvised } from './advised-resume.ts';

/** A fleet whose canary fails and is repaired, and whose waves are approved. */
const fleetRuns = {
  'fleet-audited': fleetWorkflowId('recorded'),
};

async function recordFleet(environment: FleetEnvironment): Promise<void> {
  const { client } = environment;
  await environment.breakProbe('a');
  const files = await environment.files({
    undoFailedStart: false,
    waves: [{ clusters: 1 }, { clusters: '100%' }],
    approval: 'per-wave',
    finalize: 'per-wave',
  });
  await environment.cli('fleet', 'start', 'recorded', ...files, '--id', 'recorded');
  const waits = (kind: string) =>
    environment.until('recorded', `it waits: ${kind}`, ({ waiting }) => waiting?.kind === kind);
  await waits('budget');
  await environment.mend('a');
  await client.stop('recorded', 'recorded');
  await client.skip('recorded', 'c');
  await resumeAsAdvised(client, 'recorded');
  await waits('wave-approval');
  await client.throttle('recorded', 1_000_000);
  await client.approve('recorded');
  await environment.outcome('recorded');
}

/** A cluster in a window, that soaks, is probed, paused and resumed, and ends at its deadline. */
const windowRuns = {
  'fleet-in-window': fleetWorkflowId('window'),
  'cluster-in-window': clusterWorkflowId('a'),
  'member-in-window': replicaWorkflowId({ cluster: 'a', member: 'n2' }),
};

async function recordWindow(environment: FleetEnvironment): Promise<void> {
  const { client, clusters } = environment;
  await environment.changeViews('b', { changePending: true });
  const files = await environment.files({
    windows: [{ from: '00:00', to: '00:00' }],
    atWindowEnd: 'detach',
    waves: [{ clusters: '100%' }],
    concurrency: { clusters: 1 },
    approval: 'per-cluster',
    finalize: 'per-cluster',
    soakSeconds: 5,
    deadlineSeconds: 50,
    replica: { probeEverySeconds: 1 },
  });
  const only = ['--clusters', 'a', 'b', '--id', 'window'];
  await environment.cli('fleet', 'start', 'window', ...files, ...only);
  const untilCluster = (what: string, holds: (status: ClusterStatus) => boolean) =>
    eventually(what, async () => {
      const seen = await clusters.status('a').catch(() => null);
      return seen?.status != null && holds(seen.status);
    });
  await untilCluster('it waits for approval', ({ waiting }) => waiting?.kind === 'approval');
  await clusters.pause('a');
  await untilCluster('it is paused', ({ waiting }) => waiting?.kind === 'paused');
  await clusters.approve('a');
  await clusters.resume('a');
  await client.result('window');
}

/** A cluster that migrates in two stages. Each takes a slot of the fleet, and is paused in it. */
const stagedRuns = {
  'fleet-staged': fleetWorkflowId('staged'),
  'cluster-staged': clusterWorkflowId('a'),
  /** A member whose program is replaced. */
  'member-replaced': replicaWorkflowId({ cluster: 'a', member: 'n2' }),
};

async function recordStaged(environment: FleetEnvironment): Promise<void> {
  const { client } = environment;
  const files = await environment.files({
    shape: 'staged',
    waves: [{ clusters: '100%' }],
    concurrency: { clusters: 1 },
    finalize: 'manual',
  });
  await environment.cli('fleet', 'start', 'staged', ...files, '--id', 'staged');
  for (const step of ['storage', 'binary']) {
    await environment.untilCluster(
      'a',
      `all members have soaked: ${step}`,
      ({ members, waiting }) => {
        return waiting?.kind === 'finalize' && members.every((member) => member.step === step);
      },
    );
    await environment.until('staged', 'it says so', ({ waiting }) => waiting?.kind === 'finalize');
    await client.pause('staged');
    await client.resume('staged');
    await client.finalize('staged');
  }
  expect(await environment.outcome('staged')).toBe('finalized');
}

/** A cluster that is started again, loses a member's workflow, and finalizes one that is paused. */
const goneRuns = {
  'cluster-started-again': clusterWorkflowId('a'),
  'member-adopted': replicaWorkflowId({ cluster: 'a', member: 'n2' }),
};

async function recordGone(environment: FleetEnvironment): Promise<void> {
  const { clusters } = environment;
  const [cluster, member] = Object.values(goneRuns).map((id) => environment.workflow(id));
  await environment.leaveAtCutover('a', 'gone');
  await environment.startCluster('a', { approval: 'per-cluster' }, 'gone');
  await environment.untilCluster('a', 'one waits', ({ members, paused }) => {
    return paused && members.some(({ report }) => report?.waiting?.kind === 'paused');
  });
  await member?.terminate('recorded');
  await clusters.approve('a');
  await clusters.resume('a');
  await environment.untilCluster('a', 'all members have soaked', ({ waiting }) => {
    return waiting?.kind === 'finalize';
  });
  const replica = { cluster: 'a', member: 'n2' };
  await environment.migrations.pause(replica);
  await clusters.finalize('a');
  await environment.untilCluster('a', 'the others are finalized', ({ members }) => {
    return members.filter(({ stage }) => stage === 'finalized').length === 2;
  });
  await environment.migrations.resume(replica);
  await cluster?.result();
}

/** Runs a fleet rollout that retries a failed cluster, and then rolls it back. */
async function recordBack(environment: FleetEnvironment): Promise<void> {
  const { client } = environment;
  await environment.breakProbe('a');
  const files = await environment.files({ finalize: 'manual', undoFailedStart: false });
  await environment.cli('fleet', 'start', 'back', ...files, '--id', 'back');
  await environment.untilCluster('a', 'a member needs an operator', ({ members }) =>
    members.some(({ report }) => report?.waiting?.kind === 'failed' || report?.outcome != null),
  );
  await environment.mend('a');
  await client.resume('back');
  await environment.until('back', 'it has moved', ({ waiting }) => waiting?.kind === 'finalize');
  await client.rollback('back', 'recorded');
  expect(await environment.outcome('back')).toBe('rolled-back');
}

/** Runs a fleet rollout whose second wave is approved while its canary is paused. */
async function recordPausedApproval(environment: FleetEnvironment): Promise<void> {
  const { client } = environment;
  const files = await environment.files({ approval: 'per-wave', finalize: 'manual' });
  await environment.cli('fleet', 'start', 'paused', ...files, '--id', 'paused');
  await environment.until('paused', 'it asks', ({ waiting }) => waiting?.kind === 'wave-approval');
  await client.pause('paused');
  await environment.until('paused', 'the canary is paused', ({ clusters }) => {
    return clusters[0]?.waiting?.kind === 'paused';
  });
  await client.approve('paused');
  await client.resume('paused');
  await environment.until('paused', 'all soak', ({ waiting }) => waiting?.kind === 'finalize');
  await client.finalize('paused');
  expect(await environment.outcome('paused')).toBe('finalized');
}

interface RecordedFleet {
  readonly clusters: readonly string[];
  /** The clusters whose programs can be replaced. */
  readonly withPrograms: readonly string[];
  record(environment: FleetEnvironment): Promise<void>;
  /** Workflow ids by the names of their histories. */
  readonly runs: Readonly<Record<string, string>>;
}

export const recordedFleets: Readonly<Record<string, RecordedFleet>> = {
  'a fleet that goes back': {
    clusters: ['a'],
    withPrograms: [],
    record: recordBack,
    runs: { 'cluster-rolled-back': clusterWorkflowId('a') },
  },
  'a fleet': { clusters: ['a', 'b', 'c'], withPrograms: [], record: recordFleet, runs: fleetRuns },
  'an approval in a pause': {
    clusters: ['a', 'b'],
    withPrograms: [],
    record: recordPausedApproval,
    runs: {
      'fleet-approved-in-pause': fleetWorkflowId('paused'),
      'cluster-finalized': clusterWorkflowId('b'),
    },
  },
  'a freeze': {
    clusters: ['a', 'b', 'c'],
    withPrograms: [],
    record: recordFreeze,
    runs: {
      'fleet-frozen': fleetWorkflowId('frozen'),
      'cluster-frozen': clusterWorkflowId('c'),
    },
  },
  'a window': { clusters: ['a', 'b'], withPrograms: [], record: recordWindow, runs: windowRuns },
  'what was gone': { clusters: ['a'], withPrograms: ['a'], record: recordGone, runs: goneRuns },
  'a lost machine': lostMachine,
  'a lost rollback': lostRollback,
  'a returning machine': returningMachine,
  'two steps': { clusters: ['a'], withPrograms: ['a'], record: recordStaged, runs: stagedRuns },
};

/** Runs a fleet that skips over its frozen first cluster, and a frozen cluster without a fleet. */
async function recordFreeze(environment: FleetEnvironment): Promise<void> {
  const freezes = new FreezeClient({ store: { controlDir: environment.controlDir } });
  await environment.cli('inventory', 'put', environment.path('inventory.yaml'));
  for (const cluster of ['a', 'c']) await freezes.create({ cluster, reason: 'recorded' });
  await environment.startCluster('c', { finalize: 'per-cluster' });
  const files = await environment.files({ waves: [{ clusters: '100%' }], finalize: 'per-wave' });
  await environment.cli('fleet', 'start', 'frozen', ...files, '--clusters', 'a', 'b');
  await environment.until('frozen', 'it is frozen', ({ waiting }) => waiting?.kind === 'frozen');
  for (const { id } of await freezes.list()) await freezes.lift(id);
  expect(await environment.outcome('frozen')).toBe('finalized');
  await environment.clusters.result('c');
}

/** The workflow types that have only one history, by the name of that history. */
export const othersByType = {
  'scheduled-fleet': 'scheduledFleet',
  'watch-schedule': 'watchSchedule',
  'plan-replica': 'planReplica',
  'plan-cluster': 'planCluster',
  'check-gates': 'checkGates',
  'check-pinned': 'checkPinned',
  'read-machines': 'readMachines',
  'read-records': 'readRecords',
  'recall-runs': 'recallRuns',
  'keep-hold': 'keepHold',
  'pause-on-machines': 'pauseOnMachines',
  'list-machine-replicas': 'listMachineReplicas',
  'list-replica-proofs': 'listReplicaProofs',
  'read-replica-proof': 'readReplicaProof',
  'list-replica-journal': 'listReplicaJournal',
  'read-replica-latency': 'readReplicaLatency',
} as const;

/** Creates a schedule whose run waits for a rollout in progress, and then deletes the schedule. */
export async function recordSchedule(environment: FleetEnvironment): Promise<void> {
  const { client, temporal } = environment;
  const files = await environment.files({ finalize: 'per-cluster', approval: 'per-cluster' });
  await environment.cli('fleet', 'start', 'recorded', ...files, '--clusters', 'a', '--id', 'hand');
  const at = new Date(Math.ceil(Date.now() / 1000) * 1000 + 20_000).toISOString();
  const given = ['--fleet', 'recorded', '--clusters', 'b', '--at', at, '--overlap', 'buffer-one'];
  const approved = await environment.files({ finalize: 'per-cluster' });
  await environment.cli('schedule', 'create', 'recorded', ...approved, ...given);
  await eventually('its run waits', async () => {
    const [run] = await runsOf(temporal, 'scheduledFleet');
    if (run === undefined) return false;
    const { events } = await temporal.workflow.getHandle(run.workflowId).fetchHistory();
    return events?.some((event) => event.timerStartedEventAttributes != null);
  });
  await environment.clusters.approve('a');
  const schedules = new ScheduleClient({ client: temporal });
  await eventually('its run begins', async () => {
    return (await schedules.describe('recorded')).recent[0]?.state === 'began';
  });
  await schedules.delete('recorded');
  await client.result('recorded');
  await eventually('its run has ended', async () => {
    const runs = await runsOf(temporal, 'scheduledFleet');
    return runs.some(({ status }) => status.name === 'COMPLETED');
  });
}

/** Runs the workflows that only read: the plans, and the queries about machines. */
export async function recordQuestions(environment: FleetEnvironment): Promise<void> {
  const files = await environment.files({});
  await environment.cli('cluster', 'plan', 'c', ...files);
  const [source = ''] = environment.sources('c');
  const target = environment.target('c', 'n1');
  const host = environment.machines.at(-1) ?? '';
  const at = ['--host', host, '--source', source, '--target', target];
  await environment.cli('plan', 'c/n1', ...at);
  const machines = new MachineClient(environment.temporal);
  await machines.machines(environment.machines);
  await machines.replicas(environment.machines);
  const replica = { cluster: 'c', member: 'n1' };
  const { files: proofs } = await machines.proofs(host, { replica, after: null, limit: 1 });
  expect(proofs).toEqual([]);
  await expect(machines.proof(host, replica, 'none.json')).rejects.toThrow(/none\.json/);
  expect((await machines.journal(host, { replica, before: null })).lines).toEqual([]);
  expect(await machines.latency(host, replica)).toBe(null);
  const sources = new TemporalSources({ client: environment.temporal });
  expect(await sources.recall({ subject: 'cluster/none' })).toMatchObject({ past: null });
  expect(await sources.records([{ replica, host }])).toHaveLength(1);
  const request = { by: 'test', reason: 'recorded', operationId: 'held' };
  const hold = decisionOf('paused', 'cluster/none', request);
  expect(await sources.keep({ subject: 'cluster/none', id: 'r', hold })).toMatchObject({ hold });
  const pause = {
    replica: { cluster: 'none', member: 'n1' },
    host,
    lease: 0,
    bytesPerSecond: null,
  };
  expect(await sources.pauseOnMachines([{ ...pause, holds: [hold] }])).toEqual([false]);
  await expect(requireGates(environment.temporal, { soak: ['none'] })).rejects.toThrow('none');
  await expect(requirePinned(environment.temporal, '0'.repeat(64))).rejects.toThrow('snapshot');
}

export async function runsOf(temporal: Client, type: string) {
  const runs: WorkflowExecutionInfo[] = [];
  const query = `WorkflowType = "${type}"`;
  for await (const run of temporal.workflow.list({ query })) runs.push(run);
  return runs;
}
