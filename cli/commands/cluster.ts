/** `quorumshift cluster`: migrates a group's members one at a time, and steers that rollout. */

import type { Clusters, ControlPlane } from '../../client/control-plane.ts';
import { clusterSubject, idIn, type ClusterRun } from '../../client/run-names.ts';
import { withSenders } from '../../client/steering-calls.ts';
import { clusterRequests } from '../../client/steering-requests.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { assert } from '../../core/errors.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { Accepted } from '../../workflows/messages.ts';
import { withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { confirmName } from '../options/confirm-name.ts';
import type { RolloutInputOptions } from '../options/rollout-input.ts';
import { clusterPlanText, clusterText, isRefused } from '../text/cluster-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { planEndText } from '../text/plan-text.ts';
import { printRuns } from '../text/run-list.ts';
import { goals } from '../watch/after-request.ts';
import { forOutput } from '../watch/fit-lines.ts';
import { finalizePatienceMs, requireNotRefused } from '../watch/machine-refusal.ts';
import { rolloutSteering, type SteerOptions } from '../watch/steer-rollout.ts';
import { watchToEnd, type WatchOptions } from '../watch/watch.ts';
import { watchedCluster } from '../watch/watched-cluster.ts';

interface ClusterOptions extends ConnectionOptions {
  readonly output: OutputFormat;
}

type InputOptions = ClusterOptions & RolloutInputOptions;

/** The polling interval of a watched status. */
const watchIntervalMs = 1_000;

function withClusters<T>(
  options: ConnectionOptions,
  work: (clusters: Clusters) => Promise<T>,
): Promise<T> {
  return withControlPlane(options, ({ clusters }) => work(clusters));
}

async function withRollout<T>(
  cluster: string,
  options: InputOptions,
  work: (clusters: Clusters, rollout: ClusterRollout) => Promise<T>,
  isStart = false,
): Promise<T> {
  const { withRollouts } = await import('../options/rollout-input.ts');
  return withRollouts(
    { ...options, isStart },
    { clusters: [cluster] },
    ({ clusters }, [rollout]) => {
      assert(rollout !== undefined, 'a selection that is not refused has a cluster');
      return work(clusters, rollout);
    },
  );
}

export async function plan(cluster: string, options: InputOptions): Promise<void> {
  const { answer, limit } = await withRollout(cluster, options, async (clusters, input) => ({
    answer: await clusters.plan(input),
    limit: input.policy.replica.bytesPerSecond,
  }));
  const refused = isRefused(answer);
  const end = planEndText({ ...answer, refused, start: `quorumshift cluster start ${cluster}` });
  print(options.output, { t: 'plan', cluster, ...answer }, () =>
    forOutput(`${clusterPlanText(answer, limit)}\n${end}`),
  );
  if (refused) process.exitCode = exitCodes.refused;
}

export async function start(
  cluster: string,
  options: InputOptions & WatchOptions & { readonly wait?: boolean },
): Promise<void> {
  const started = await withRollout(
    cluster,
    options,
    (clusters, input) => clusters.start(input),
    true,
  );
  const found = started.amended === true ? 'updated the members' : 'already started';
  const did = started.fresh ? 'started' : found;
  print(options.output, { t: 'started', ...started }, () =>
    [
      `${did}: rollout ${started.rolloutId} of ${cluster}`,
      ...(options.wait === true ? [] : [`watch it: quorumshift cluster status -w ${cluster}`]),
    ].join('\n'),
  );
  if (options.wait !== true) return;
  await withClusters(options, (client) =>
    watchCluster(client, started, { ...options, sinceStart: true }),
  );
}

export async function status(
  cluster: string,
  options: ClusterOptions & WatchOptions & { readonly watch?: boolean },
): Promise<void> {
  await withClusters(options, async (client) => {
    if (options.watch === true) return watchCluster(client, cluster, options);
    const report = await client.status(cluster);
    print(options.output, report, () => forOutput(clusterText(report, options)));
  });
}

function watchCluster(client: Clusters, cluster: ClusterRun, options: WatchOptions): Promise<void> {
  return watchToEnd(
    {
      name: clusterSubject(cluster).text,
      reports: (signal) => client.watch(cluster, { intervalMs: watchIntervalMs, signal }),
      look: watchedCluster,
      toText: (report) => clusterText(report, options),
    },
    options,
  );
}

export async function list(options: ClusterOptions & { readonly limit: number }): Promise<void> {
  const found = await withClusters(options, (client) => client.list({ limit: options.limit }));
  printRuns(options.output, found, {
    what: 'rollouts',
    subject: 'cluster',
    names: ({ cluster, rolloutId }) => [cluster, rolloutId],
  });
}

export async function finalize(cluster: string, options: SteerOptions): Promise<void> {
  if (options.yes !== true) await confirmName(cluster);
  await steer({ send: finalizeMembers }, goals.finalize)(cluster, options);
}

async function finalizeMembers(
  { clusters: client }: ControlPlane,
  cluster: string,
  { only }: Pick<SteerOptions, 'only'>,
): Promise<Accepted> {
  const earlierMs = (await client.status(cluster)).status?.finalizeRefusal?.atMs;
  const accepted = await client.finalize(cluster, { only });
  const run = { cluster, rolloutId: idIn(accepted) };
  await requireNotRefused(async () => {
    const { members = [], finalizeRefusal } = (await client.status(run)).status ?? {};
    const refusal = finalizeRefusal?.atMs === earlierMs ? undefined : finalizeRefusal;
    const isPending = members.some(
      ({ member, stage }) => stage === 'soaking' && only?.includes(member) !== false,
    );
    return { waits: members.map(({ report }) => report?.waiting), isPending, refusal };
  }, finalizePatienceMs);
  return accepted;
}

const requests = withSenders(clusterRequests, ({ clusters }) => clusters);

const steer = rolloutSteering({
  kind: 'cluster',
  look: async ({ clusters }, cluster, rolloutId) =>
    watchedCluster(await clusters.status({ cluster, rolloutId })),
  watch: ({ clusters }, cluster, options, rolloutId) =>
    watchCluster(clusters, { cluster, rolloutId }, options),
});

export const pause = steer(requests.pause);
export const resume = steer(requests.resume, goals.resume);
export const approve = steer(requests.approve);
export const abandon = steer(requests.abandon);
export function rollback(name: string, options: SteerOptions): Promise<void> {
  return steer(requests.rollback, goals.rollback)(name, { member: null, ...options });
}
export function throttle(name: string, bytes: number | null, options: SteerOptions): Promise<void> {
  return steer(requests.throttle)(name, { ...options, bytesPerSecond: bytes });
}
export function skip(name: string, member: string, options: SteerOptions): Promise<void> {
  return steer(requests.skip)(name, { ...options, member });
}
export function passGate(name: string, gate: string, options: SteerOptions): Promise<void> {
  return steer(requests['pass-gate'])(name, { ...options, gate });
}
