/**
 * Estimates what a fleet's rollout would do, from inventory, policy and the reports of some agents.
 */
import pLimit from 'p-limit';

import { messageOf } from '../core/errors.ts';
import { isLeftAlone } from '../core/migration/compaction.ts';
import { rolloutEstimateMs, stopEstimateMs } from '../core/migration/downtime-estimate.ts';
import { planWaves } from '../core/migration/fleet-plan.ts';
import type { Refusal } from '../core/raft/quorum.ts';
import { bytesText } from '../core/text/amount-text.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { FleetEstimate } from '../schemas/http/estimate.ts';
import type { Clusters } from './control-plane.ts';

interface Measured {
  readonly bytes: number | null;
  readonly estimateMs?: number;
  readonly gainBytes?: number;
  readonly downtimeMs?: number;
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
}

/** A callback that receives the clusters that have not answered yet, whenever that list changes. */
export type PlanProgress = (pending: readonly string[], total: number) => void;

interface FleetToPlan {
  readonly fleet: string;
  readonly rollouts: readonly ClusterRollout[];
  readonly measure: number;
  readonly clusters: Pick<Clusters, 'plan'>;
  readonly onProgress?: PlanProgress | undefined;
  /** False for a machine that is known to have no agent. */
  readonly isConnected?: (host: string) => Promise<boolean | null>;
}

const clustersAtOnce = 10;

/** Queries the agents of the first `measure` clusters. Each agent reads its whole log once. */
export async function planFleet(given: FleetToPlan): Promise<FleetEstimate> {
  const { fleet, rollouts } = given;
  const measured = await measureFirst(given);
  const known = [...measured.values()].flatMap(({ bytes }) => (bytes === null ? [] : [bytes]));
  const meanBytes = known.reduce((sum, bytes) => sum + bytes, 0) / Math.max(1, known.length);
  const bytesOf = ({ cluster }: ClusterRollout) => measured.get(cluster)?.bytes ?? meanBytes;
  const gains = [...measured.values()].flatMap(({ gainBytes }) => gainBytes ?? []);
  const downtimes = [...measured.values()].flatMap(({ downtimeMs }) => downtimeMs ?? []);
  const policy = rollouts[0]?.policy;
  const waves = planWaves(policy?.waves ?? [], rollouts.length);
  const meanGain = gains.reduce((sum, bytes) => sum + bytes, 0) / gains.length;
  return {
    fleet,
    gainBytes: gains.length === 0 ? null : Math.round(meanGain * (waves.at(-1)?.to ?? 0)),
    downtimeMs: downtimes.length === 0 ? null : Math.max(...downtimes),
    waves: waves.map((wave) => ({ ...wave, estimateMs: estimateMs(wave) })),
    clusters: rollouts.map((rollout, position) => ({
      cluster: rollout.cluster,
      wave: waves.find(({ to }) => position < to)?.name ?? 'none',
      hosts: [...new Set(rollout.members.map(({ host }) => host))],
      members: rollout.members.length,
      bytes: measured.get(rollout.cluster)?.bytes ?? null,
      gainBytes: measured.get(rollout.cluster)?.gainBytes ?? null,
      downtimeMs: measured.get(rollout.cluster)?.downtimeMs ?? null,
      refusals: measured.get(rollout.cluster)?.refusals ?? [],
      warnings: measured.get(rollout.cluster)?.warnings ?? [],
    })),
    machines: new Set(rollouts.flatMap(({ members }) => members.map(({ host }) => host))).size,
    bytes: rollouts.reduce((sum, rollout) => sum + bytesOf(rollout), 0),
    assumptions: [
      known.length === 0
        ? 'no agent reported sizes, so the times include only the soaks'
        : `${known.length} clusters were measured, and the others are assumed to be similar: ${bytesText(meanBytes)} each`,
      'times assume that members migrate one at a time, and that nothing waits for an operator or a window',
    ],
  };

  /**
   * Estimates a wave's duration. Its clusters share the concurrency limit, and the wave ends with
   * the last cluster's soak.
   */
  function estimateMs({ from, to }: { readonly from: number; readonly to: number }): number {
    const knownMs = [...measured.values()].flatMap((one) => one.estimateMs ?? []);
    const meanMs = knownMs.reduce((sum, ms) => sum + ms, 0) / Math.max(1, knownMs.length);
    const movesMs = rollouts
      .slice(from, to)
      .reduce((sum, { cluster }) => sum + (measured.get(cluster)?.estimateMs ?? meanMs), 0);
    const atOnce = Math.min(to - from, policy?.concurrency.clusters ?? 1);
    return movesMs / atOnce + (policy?.soakSeconds ?? 0) * 1000;
  }
}

/**
 * Clusters that share a machine take turns, because each check reads its disk and times the read.
 */
async function measureFirst(given: FleetToPlan): Promise<Map<string, Measured>> {
  const { clusters, onProgress, isConnected = async () => null } = given;
  const first = given.rollouts.slice(0, given.measure);
  const pending = new Set(first.map(({ cluster }) => cluster));
  const [limit, turns] = [pLimit(clustersAtOnce), new Map<string, Promise<unknown>>()];
  onProgress?.([...pending], first.length);
  const machines = [...new Set(first.flatMap(({ members }) => members.map(({ host }) => host)))];
  const connected = await limit.map(machines, (host) => isConnected(host));
  const silent = new Set(machines.filter((_, i) => connected[i] === false));
  const all = first.map(async (rollout) => {
    const hosts = rollout.members.map(({ host }) => host).filter((host) => !silent.has(host));
    const measuring = Promise.all(hosts.flatMap((host) => turns.get(host) ?? [])).then(() =>
      limit(() => measureCluster(clusters, rollout)),
    );
    for (const host of hosts) turns.set(host, measuring);
    const found = await measuring;
    pending.delete(rollout.cluster);
    onProgress?.([...pending], first.length);
    return [rollout.cluster, found] as const;
  });
  return new Map(await Promise.all(all));
}

async function measureCluster(
  clusters: FleetToPlan['clusters'],
  rollout: ClusterRollout,
): Promise<Measured> {
  try {
    const { members, refusals, warnings = [] } = await clusters.plan(rollout);
    const sizes = members.map(({ size }) => size?.bytes ?? null);
    const isWhole = sizes.every((size) => size !== null);
    const left = members.filter((plan) => !isLeftAlone(plan));
    const limit = rollout.policy.replica.bytesPerSecond;
    const findings = left.flatMap(({ member, problem, findings: found }) => [
      ...(problem === null ? [] : [`${member}: ${problem}`]),
      ...found
        .filter(({ ok }) => !ok)
        .map(({ check, measured }) => `${member}: ${check}: ${measured}`),
    ]);
    const moved = left.flatMap(({ size }) => size ?? []);
    const stops = moved
      .filter(({ mode }) => mode !== 'live')
      .map(({ bytes, space }) => stopEstimateMs(bytes, limit, space?.workMs));
    const gainBytes = moved.reduce((sum, { space }) => sum + (space?.reclaimableBytes ?? 0), 0);
    return {
      bytes: isWhole ? sizes.reduce((sum, size) => sum + size, 0) : null,
      ...(isWhole && {
        estimateMs: rolloutEstimateMs(moved, limit),
        downtimeMs: Math.max(0, ...stops),
      }),
      ...(isWhole && members.some(({ size }) => size?.space) && { gainBytes }),
      refusals: [...refusals.map(lineOf), ...findings],
      warnings: warnings.map(lineOf),
    };
  } catch (error) {
    return { bytes: null, refusals: [messageOf(error)], warnings: [] };
  }
}

function lineOf({ member, reason }: Pick<Refusal, 'member' | 'reason'>): string {
  return member === null ? reason : `${member}: ${reason}`;
}
