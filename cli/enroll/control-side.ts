/** What `enroll` asks of the control plane on whose machine it runs. */
import { constants, existsSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { WorkflowNotFoundError } from '@temporalio/client';

import { FleetClient } from '../../client/temporal/fleet-client.ts';
import { MachineClient } from '../../client/temporal/machine-client.ts';
import { recentPollers } from '../../client/temporal/recent-pollers.ts';
import { ScheduleClient } from '../../client/temporal/schedule-client.ts';
import { readControlConfig } from '../../control/control-config-file.ts';
import {
  orderKeys,
  readTrustedKeys,
  trustedKeysFile,
} from '../../control/signing/key-directory.ts';
import { fail, hasCode } from '../../core/errors.ts';
import {
  clusterWorkflowId,
  controlTaskQueue,
  fleetWorkflowId,
  hostControlTaskQueue,
  releaseOfPoller,
} from '../../core/ids.ts';
import { isOlder } from '../../remote/upload-needs.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { usage } from '../migrate/options.ts';
import { withControlStore } from '../options/control-store-options.ts';
import { withTemporal } from '../options/temporal-options.ts';
import type { Control, EnrollOptions, Run } from './plan.ts';

const mostListed = 1_000;
const workerStartMs = 45_000;
const pollMs = 500;

export async function withControl<T>(
  options: EnrollOptions,
  work: (control: Control) => Promise<T>,
): Promise<T> {
  const { controlConfig: file } = options;
  if (!existsSync(file))
    throw usage(
      `${file} does not exist: run this on the control machine, after "quorumshift setup control --first", or name the file with --control-config`,
    );
  const { keyDir } = await readControlConfig(file);
  const keys = keyDir === undefined ? [] : await readTrustedKeys(keyDir);
  if (keyDir === undefined || orderKeys(keys).length === 0)
    throw usage(
      `enrolled agents require signed orders, and ${file} has no "keyDir" with a key for them: see docs/operate/security.md`,
    );
  await access(trustedKeysFile(keyDir), constants.W_OK).catch(() => {
    throw usage(
      `you may not write ${trustedKeysFile(keyDir)}: run this as root, with "sudo --preserve-env=SSH_AUTH_SOCK" to keep your SSH agent`,
    );
  });
  return withTemporal(options, async ({ client }) => {
    if (options.remove !== true) await untilControlWorkers({ client });
    return withControlStore(options, { create: false }, async (store) => {
      const inventory = (await store.inventories.current())?.inventory ?? {
        version: 1,
        clusters: [],
      };
      const agentsOf: Control['agentsOf'] = async (host, how) => {
        const queue = { name: hostControlTaskQueue(host), kind: 'activity' } as const;
        const pollers = await recentPollers(client, queue);
        if (pollers.length > 0 || how?.asks !== true) return pollers;
        const asked = await new MachineClient(client).machinesPatiently([host]);
        return asked.flatMap(({ answer }) => answer?.agentId ?? []);
      };
      return work({ client, store, keyDir, keys, inventory, agentsOf });
    });
  });
}

function controlWorkers({ client }: Pick<Control, 'client'>): Promise<string[]> {
  return recentPollers(client, { name: controlTaskQueue, kind: 'workflow' });
}

/** They may have been started a moment ago. @throws `control.no-worker` */
async function untilControlWorkers(control: Pick<Control, 'client'>): Promise<void> {
  for (let waitedMs = 0; (await controlWorkers(control)).length === 0; waitedMs += pollMs) {
    if (waitedMs >= workerStartMs)
      throw fail('control.no-worker', { action: 'enroll a cluster', waitedMs });
    await delay(pollMs);
  }
}

/** Why no agent may get this release (ENROLL-2); null if it may. @param workers their identities */
export function whyAhead(workers: readonly string[], version: string): string | null {
  const older = workers.filter((worker) => isOlder(releaseOfPoller(worker) ?? '0', version));
  if (older.length === 0) return null;
  return `the agents would run ${version}, and these control workers are older: ${older.join(', ')}; upgrade and restart them first. Temporal lists a stopped worker for 90 s`;
}

/** Describes a rollout that has the cluster; null if none runs. */
export async function runningRollout(run: Run): Promise<string | null> {
  const { cluster, control } = run;
  const isRunning = (workflowId: string): Promise<boolean> =>
    control.client.workflow
      .getHandle(workflowId)
      .describe()
      .then(
        ({ status }) => status.name === 'RUNNING',
        (error: unknown) =>
          error instanceof WorkflowNotFoundError ? false : Promise.reject(error),
      );
  if (await isRunning(clusterWorkflowId(cluster)))
    return `its rollout is running ("quorumshift cluster status ${cluster}")`;
  for (const { fleet, rolloutId, run: state } of await new FleetClient(control).list({
    limit: mostListed,
  })) {
    if (state !== 'running' || rolloutId === null) continue;
    const snapshot = await control.store.rollouts.pinned({ fleet, rolloutId });
    // The list lags.
    if (
      snapshot !== null &&
      (await pinned(run, snapshot)) !== null &&
      (await isRunning(fleetWorkflowId(fleet)))
    )
      return `it is part of a running rollout ("quorumshift fleet status ${fleet}")`;
  }
  return null;
}

/** The schedules that include the cluster, each with the rollout that it has pinned. */
export async function schedulesWith(run: Run): Promise<Map<string, ClusterRollout>> {
  const found = new Map<string, ClusterRollout>();
  for (const { schedule, snapshot, next, paused } of await new ScheduleClient(run.control).list({
    limit: mostListed,
  })) {
    const rollout = paused || next.length > 0 ? await pinned(run, snapshot) : null;
    if (rollout !== null) found.set(schedule, rollout);
  }
  return found;
}

function pinned({ control, cluster }: Run, snapshot: string): Promise<ClusterRollout | null> {
  return control.store.snapshots.cluster({ snapshot, cluster }).catch((error: unknown) => {
    if (hasCode(error, 'snapshot.unknown')) return null;
    throw error;
  });
}
