/**
 * What `status`, `orphans` and `resume` cost for a fleet that Temporal has lost while all of its
 * clusters soaked. The clients, the store and the server are real, and no worker runs. Each request
 * has a process of its own, so that its peak memory shows.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { openControlStore, type ControlStore } from '../control/store/control-store.ts';
import { clusterWorkflowId, fleetWorkflowId } from '../core/ids.ts';
import type { KeptCluster } from '../schemas/checkpoint/kept-run.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import { rolloutPolicySchema } from '../schemas/rollout-policy.ts';
import { clusterNames, simulatedRollouts } from '../test/soak/fleet/simulated-fleet.ts';
import { KillableServer } from '../test/soak/killable-server.ts';
import type { RequestCost } from './lost-fleet-child.ts';
import { table } from './table.ts';

const sizes = [200, 2000] as const;
/** The resume comes last, because it ends the interruption. */
const requests = ['status', 'orphans', 'resume'] as const;
const child = fileURLToPath(new URL('lost-fleet-child.js', import.meta.url));

export async function measureLostFleet(given: { bin: string; work: string }): Promise<string> {
  const server = await KillableServer.start(given.bin);
  const rows: string[][] = [];
  try {
    for (const size of sizes) {
      const [fleet, controlDir] = [`lost-${size}`, join(given.work, `store-${size}`)];
      const store = await openControlStore({ controlDir });
      await storeFleet(store, fleet, size);
      await store.close();
      for (const request of requests) {
        const args = [child, request, fleet, controlDir, server.address, server.namespace];
        const { stdout } = await promisify(execFile)(process.execPath, args);
        const { seconds, cpuSeconds, peakMB, temporal, stored } = JSON.parse(stdout) as RequestCost;
        const times = [seconds, cpuSeconds].map((one) => one.toFixed(2));
        rows.push([`\`${request}\``, `${size}`, ...times, `${peakMB}`, `${temporal}`, `${stored}`]);
      }
    }
  } finally {
    await server.close();
  }
  const head = ['request', 'clusters', 'seconds', 'CPU seconds', 'peak MB'];
  const byRequest = rows.toSorted(([a = ''], [b = '']) => b.localeCompare(a));
  return table([...head, 'calls to Temporal', 'calls to the store'], byRequest);
}

/** Writes what the workflows would have stored. */
async function storeFleet(store: ControlStore, fleet: string, size: number): Promise<void> {
  const policy = rolloutPolicySchema.parse({ target: 'memory://new-{cluster}-{member}' });
  const [rolloutId, names] = ['r', clusterNames(`${fleet}-c`, size)];
  const rollouts = simulatedRollouts({ names, members: 3, machines: 100, rolloutId, policy });
  const snapshot = await store.snapshots.put(rollouts);
  await store.rollouts.open({ fleet, rolloutId, snapshot });
  const audit = (subject: string, action: string, key = ''): Promise<unknown> => {
    const id = `${subject}/${rolloutId}/${action}${key}`;
    return store.audit.append({ id, by: 'bench', action, subject, reason: '', digests: [] });
  };
  const coordinator = fleetWorkflowId(fleet);
  await audit(coordinator, 'start');
  const decisions = {
    checkpoint: 1 as const,
    site: { allow: [] },
    bytesPerSecond: null,
    rollback: null,
    skipped: [],
  };
  const run = { kind: 'fleet', isLimitRemoved: false, begunWaves: 1, rollingBack: [] } as const;
  await store.runs.put({
    subject: coordinator,
    id: rolloutId,
    version: 1,
    run: { ...run, ...decisions, rollingBack: [] },
  });
  const soaking = (input: ClusterRollout): KeptCluster => ({
    ...decisions,
    kind: 'cluster',
    input,
    snapshot,
    coordinator,
    deadlineAtMs: null,
    isVerified: true,
    isAmended: false,
    isThrottledAlone: false,
    isMoving: false,
    accounts: [],
    hasAbandon: false,
    approvedBy: 'bench',
    rollbacks: [],
  });
  for (const input of rollouts) {
    const subject = clusterWorkflowId(input.cluster);
    await audit(subject, 'start');
    for (const { member } of input.members) await audit(subject, 'cutover', member);
    await store.runs.put({ subject, id: rolloutId, version: 1, run: soaking(input) });
  }
}
