/**
 * Replays the histories of this generation of the workflow code, so that a change which breaks
 * running workflows fails here. `npm run histories` records them again.
 */
import { readdirSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';

import type { Client } from '@temporalio/client';
import { Worker } from '@temporalio/worker';
import { describe, expect, test } from 'vitest';

import {
  clusterWorkflowId,
  controlTaskQueue,
  groupLeaseWorkflowId,
  previousTaskQueue,
  replicaWorkflowId,
} from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import type { MigrationState } from '../../schemas/binding-record.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { batchOf, EntryType } from '../../storage/entry-batch.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { workflowBundle } from '../../worker/control/workflow-bundle.ts';
import { installRuntime } from '../../worker/temporal/temporal-runtime.ts';
import * as workflows from '../../workflows/index.ts';
import type { ClusterStatus } from '../../workflows/messages.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { MigratingReplica } from '../soak/migrating-replica.ts';
import { ClusterEnvironment } from './cluster/cluster-environment.ts';
import { FleetEnvironment } from './fleet/fleet-environment.ts';
import { enforceSigning, recordSigned, signedRuns } from './signing/signing-fleet.ts';
import { eventually, MigrationEnvironment } from './support/migration-environment.ts';
import { armBarrier } from './support/phase-barrier.ts';
import {
  othersByType,
  recordedFleets,
  recordQuestions,
  recordSchedule,
  runsOf,
} from './support/recorded-fleets.ts';
import { resumeAsAdvised } from './support/advised-resume.ts';

const histories = resolve('test/histories');
const advice =
  controlTaskQueue === previousTaskQueue
    ? 'runs of the previous release would not replay, so raise `generation` in core/ids.ts, and run "npm run histories"'
    : 'no release has this generation yet, so run "npm run histories"';
const update = process.env['QUORUMSHIFT_UPDATE_GOLDEN'] === '1' && !missing('temporal');

/** The steps of each recorded migration. */
const runs: Readonly<Record<string, (replica: MigratingReplica) => Promise<void>>> = {
  finalized: async (replica) => replica.end(await replica.begin(), 'finalized'),
  'rolled-back-from-soak': async (replica) => {
    const running = await replica.begin({ finalize: 'manual' });
    await replica.untilSoaking();
    await replica.rollBack();
    await replica.end(running, 'rolled-back');
  },
  'validation-failed': async (replica) => {
    const barrier = await armBarrier(replica.store, { phase: 'validate' });
    const running = await replica.begin();
    await alterTarget(await barrier.reached());
    await barrier.release();
    await replica.end(running, 'rolled-back');
  },
};

/** A live migration that cuts over, is validated in the soak, and is rolled back. */
const liveRun = 'live-rolled-back-from-soak';

async function recordLive(environment: MigrationEnvironment): Promise<void> {
  const { client, replica } = environment;
  const host = await environment.startHost();
  try {
    await client.start(
      environment.input({
        source: environment.uri('local', 'a'),
        target: environment.uri('rocksdb', 'b'),
        policy: { finalize: 'manual', validateEverySeconds: 1, probeEverySeconds: 1 },
      }),
    );
    await eventually('a comparison in the soak', async () => {
      const { status } = await client.status(replica);
      return status?.results.some(({ did }) => did === 'soak-validate');
    });
    await client.rollback(replica, 'recorded');
    await environment.outcome();
  } finally {
    await host.end('SIGTERM');
  }
}

/** A rollout whose first member is rolled back and retried, after which all members migrate. */
const clusterRuns = {
  'cluster-audited': clusterWorkflowId('kv'),
  'group-lease': groupLeaseWorkflowId('kv'),
  /** The migration of one of the cluster's members. */
  coordinated: replicaWorkflowId({ cluster: 'kv', member: 'n1' }),
};

async function recordCluster(environment: ClusterEnvironment): Promise<void> {
  const { client, migrations } = environment;
  const [first = ''] = await environment.inOrder();
  await client.start(await environment.rollout({ approval: 'per-cluster' }));
  const waits = ({ members }: ClusterStatus) =>
    members.some(({ report }) => report?.waiting?.kind === 'approval');
  await environment.until('the first waits', waits);
  await migrations.rollback({ cluster: 'kv', member: first }, 'recorded');
  await environment.until('it has stopped', ({ members }) =>
    members.some(({ report }) => report?.outcome === 'rolled-back'),
  );
  await client.pause('kv');
  await client.approve('kv');
  await client.resume('kv');
  await environment.until('its pause is lifted', ({ paused }) => !paused);
  await resumeAsAdvised(client, 'kv');
  await environment.outcome();
  // The lease's workflow ends by itself after it has been idle for a while.
  const lease = environment.temporal.workflow.getHandle(clusterRuns['group-lease']);
  await lease.result();
}

describe('the current workflow code', () => {
  test.runIf(update)(
    'an update records the histories of a schedule, the plans and the queries',
    { timeout: timeLimits.journey },
    async () => {
      const environment = await FleetEnvironment.create({ machines: 3, clusters: ['a', 'b', 'c'] });
      try {
        await environment.run();
        await recordQuestions(environment);
        await recordSchedule(environment);
        for (const [name, type] of Object.entries(othersByType)) {
          const workflowId = await eventually(`a run of ${type}`, async () => {
            const [run] = await runsOf(environment.temporal, type);
            return run?.workflowId;
          });
          await writeHistory(environment.temporal, { workflowId, name });
        }
      } finally {
        await environment.close();
      }
    },
  );

  test.runIf(update).each(Object.entries(recordedFleets))(
    'an update records the histories of %s',
    { timeout: timeLimits.journey },
    async (_, { record, runs: kept, ...shape }) => {
      const environment = await FleetEnvironment.create({ machines: 3, ...shape });
      try {
        await environment.run();
        await record(environment);
        for (const [name, workflowId] of Object.entries(kept)) {
          await writeHistory(environment.temporal, { workflowId, name });
        }
      } finally {
        await environment.close();
      }
    },
  );

  test.runIf(update)('an update records the histories of signed runs', async () => {
    const given = { machines: 1, clusters: ['a', 'b'], withPrograms: ['a'] };
    const environment = await FleetEnvironment.create(given);
    try {
      await enforceSigning(environment);
      await environment.run();
      await recordSigned(environment);
      for (const [name, workflowId] of Object.entries(signedRuns)) {
        await writeHistory(environment.temporal, { workflowId, name });
      }
    } finally {
      await environment.close();
    }
  });

  test.runIf(update)('an update records the histories of a cluster’s rollout', async () => {
    const environment = await ClusterEnvironment.start();
    try {
      await recordCluster(environment);
      for (const [name, workflowId] of Object.entries(clusterRuns)) {
        await writeHistory(environment.temporal, { workflowId, name });
      }
    } finally {
      await environment.close();
    }
  });

  test.runIf(update)('an update records the histories of single migrations', async () => {
    const environment = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hasBarriers: true,
    });
    try {
      await environment.start('agent');
      for (const [name, run] of Object.entries(runs)) {
        const replica = await MigratingReplica.create(environment, name);
        await run(replica);
        await writeHistory(environment.temporal, {
          workflowId: replicaWorkflowId(replica.replica),
          name,
        });
      }
      await recordLive(environment);
      await writeHistory(environment.temporal, {
        workflowId: replicaWorkflowId(environment.replica),
        name: liveRun,
      });
    } finally {
      await environment.close();
    }
  });

  test('every workflow type has a recorded history, and the current code replays all of them', async () => {
    const present = historiesIn(histories);
    expect(present.map((file) => basename(file, '.json.gz')).toSorted()).toEqual(
      [
        ...Object.keys(runs),
        liveRun,
        ...Object.keys(clusterRuns),
        ...Object.values(recordedFleets).flatMap((fleet) => Object.keys(fleet.runs)),
        ...Object.keys(othersByType),
        ...Object.keys(signedRuns),
      ].toSorted(),
    );
    const types = await replay(present, await workflowBundle());
    // Every new workflow needs a recorded history.
    expect(types).toEqual(new Set(Object.keys(workflows)));
  });
});

function historiesIn(directory: string): string[] {
  const names = readdirSync(directory).filter((name) => name.endsWith('.json.gz'));
  return names.map((name) => join(directory, name));
}

async function textOf(file: string): Promise<string> {
  return gunzipSync(await readFile(file)).toString('utf8');
}

/**
 * Replays the histories in these files, and expects no errors.
 * @returns the types of the workflows whose histories these are
 */
async function replay(
  files: readonly string[],
  bundle: { readonly code: string },
): Promise<Set<string | undefined>> {
  const stored = await Promise.all(
    files.map(async (file) => ({
      workflowId: `replica/replayed/${basename(file, '.json')}`,
      history: JSON.parse(await textOf(file)),
    })),
  );
  installRuntime(quiet);
  const replayed: string[] = [];
  for await (const result of Worker.runReplayHistories({ workflowBundle: bundle }, stored)) {
    expect(result.error, `${result.workflowId}: ${advice}`).toBeUndefined();
    replayed.push(result.workflowId);
  }
  expect(replayed).toHaveLength(stored.length);
  return new Set(stored.map(({ history }) => typeOf(history)));
}

/** Appends an entry to the published target, which stays valid but differs from the source. */
async function alterTarget({ target }: MigrationState): Promise<void> {
  const families = defaultFamilies();
  const instance = await families.open(urisNow(families, target), 'read-write', {
    files: nodeFileLayer,
  });
  const { lastIndex, meta } = instance.state();
  const entry = {
    index: lastIndex + 1n,
    term: meta.term,
    type: EntryType.DATA,
    payload: Buffer.from('not in the source'),
  };
  await instance.apply({ entries: { after: lastIndex, batches: [batchOf([entry])] } });
  await instance.close();
}

function typeOf(history: {
  readonly events: readonly {
    readonly workflowExecutionStartedEventAttributes?: {
      readonly workflowType?: { readonly name?: string };
    };
  }[];
}): string | undefined {
  return history.events[0]?.workflowExecutionStartedEventAttributes?.workflowType?.name;
}

/** Writes a workflow's history to a file, without the names of the machines that recorded it. */
async function writeHistory(
  temporal: Client,
  { workflowId, name }: { readonly workflowId: string; readonly name: string },
): Promise<void> {
  const handle = temporal.workflow.getHandle(workflowId);
  const text = JSON.stringify(plain(await handle.fetchHistory()), null, 1);
  const anonymous = text
    .replaceAll(`@${hostname()}`, '@machine')
    .replaceAll(resolve(), '/checkout');
  await writeFile(join(histories, `${name}.json.gz`), gzipSync(`${anonymous}\n`));
}

/**
 * Converts a history to JSON that the server's own encoding accepts: bytes as base64, and int64
 * (event numbers, times) as numbers. The SDK's converter to JSON needs one copy of protobufjs in
 * the whole tree.
 */
function plain(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (Array.isArray(value)) return value.map(plain);
  if ('low' in value && 'high' in value) return Number(String(value));
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, plain(inner)]));
}
