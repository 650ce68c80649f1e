/** `quorumshift fleet`: migrates many clusters in waves, and steers that rollout. */

import type { ControlPlane } from '../../client/control-plane.ts';
import { planFleet } from '../../client/fleet-estimate.ts';
import { fleetSubject, type FleetRun } from '../../client/run-names.ts';
import { withSenders } from '../../client/steering-calls.ts';
import { fleetRequests } from '../../client/steering-requests.ts';
import { watchRuns } from '../../client/watch-runs.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { countText } from '../../core/text/amount-text.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { selectionOf, type SelectionOptions } from '../options/cluster-selection.ts';
import { confirmName } from '../options/confirm-name.ts';
import type { DiscoveryOptions } from '../options/discovery.ts';
import type { RolloutInputOptions } from '../options/rollout-input.ts';
import { fleetPlanText, fleetText, type FleetTree } from '../text/fleet-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { withPlanProgress } from '../text/plan-progress.ts';
import { planEndText } from '../text/plan-text.ts';
import { printRuns } from '../text/run-list.ts';
import { goals } from '../watch/after-request.ts';
import { finalizeFleet } from '../watch/finalize-fleet.ts';
import { forOutput } from '../watch/fit-lines.ts';
import { rolloutSteering, type SteerOptions } from '../watch/steer-rollout.ts';
import { watchToEnd, type WatchOptions } from '../watch/watch.ts';
import { watchedFleet } from '../watch/watched-fleet.ts';

interface FleetOptions extends ConnectionOptions {
  readonly output: OutputFormat;
}

type InputOptions = FleetOptions & RolloutInputOptions & SelectionOptions & DiscoveryOptions;

/** The polling interval of a watched status. */
const watchIntervalMs = 2_000;

/** How many clusters a status shows member by member. Each costs several calls to the server. */
const shownClusters = 10;

/** @returns null if the discovered groups need no migration */
async function withFleetRollouts<T>(
  fleet: string,
  options: InputOptions,
  work: (plane: ControlPlane, rollouts: readonly ClusterRollout[]) => Promise<T>,
): Promise<T | null> {
  const { discover, relocate, skipIncomplete } = options;
  if (discover === undefined) {
    if (relocate === true || skipIncomplete === true)
      throw fail('usage.invalid', { reason: '--relocate and --skip-incomplete need --discover' });
    const { withRollouts } = await import('../options/rollout-input.ts');
    return withRollouts(options, selectionOf(options), work);
  }
  const { discoveredRollouts } = await import('../options/discovery.ts');
  const rollouts = await discoveredRollouts(fleet, discover, options);
  if (rollouts.length > 0) return withControlPlane(options, (plane) => work(plane, rollouts));
  print(options.output, { t: 'nothing-to-migrate', fleet }, () => 'nothing to migrate');
  return null;
}

export async function plan(fleet: string, options: InputOptions & { readonly measure: number }) {
  const { measure } = options;
  const answer = await withFleetRollouts(fleet, options, async (plane, rollouts) => {
    const frozen = await plane.checkFleet(fleet, rollouts);
    const estimate = await withPlanProgress((onProgress) =>
      planFleet({ fleet, rollouts, measure, clusters: plane.clusters, onProgress }),
    );
    return { ...estimate, ...frozen };
  });
  if (answer === null) return;
  const refused = answer.clusters.some(({ refusals }) => refusals.length > 0);
  const end = planEndText({ ...answer, refused, start: `quorumshift fleet start ${fleet}` });
  print(options.output, { t: 'plan', ...answer }, () =>
    forOutput(`${fleetPlanText(answer)}\n${end}`),
  );
  if (refused) process.exitCode = exitCodes.refused;
}

export async function startFleet(
  fleet: string,
  options: InputOptions & WatchOptions & { readonly wait?: boolean },
): Promise<void> {
  const answer = await withFleetRollouts(
    fleet,
    { ...options, isStart: true },
    async (plane, rollouts) => ({
      started: await plane.startFleet(fleet, rollouts),
      count: rollouts.length,
    }),
  );
  if (answer === null) return;
  const { started, count } = answer;
  const { snapshot, fresh, rolloutId } = started;
  print(options.output, { t: 'started', ...started }, () =>
    [
      `${fresh ? 'started' : 'already started'}: rollout ${rolloutId} of ${countText(count, 'cluster')}, with pinned configuration ${snapshot}`,
      ...(options.wait === true ? [] : [`watch it: quorumshift fleet status -w ${fleet}`]),
    ].join('\n'),
  );
  if (options.wait !== true) return;
  await withControlPlane(options, (plane) =>
    watchFleet(plane, started, { ...options, sinceStart: true }),
  );
}

export async function status(
  fleet: string,
  options: FleetOptions & WatchOptions & { readonly watch?: boolean },
): Promise<void> {
  await withControlPlane(options, async (plane) => {
    if (options.watch === true) return watchFleet(plane, fleet, options);
    const report = await treeOf(plane, fleet);
    print(options.output, report, () => forOutput(fleetText(report, options)));
  });
}

function watchFleet(plane: ControlPlane, fleet: FleetRun, options: WatchOptions): Promise<void> {
  return watchToEnd(
    {
      name: fleetSubject(fleet).text,
      reports: (signal) =>
        watchRuns<FleetTree>((last) => treeOf(plane, last ?? fleet), {
          intervalMs: watchIntervalMs,
          signal,
        }),
      look: watchedFleet,
      toText: (report) => fleetText(report, options),
    },
    options,
  );
}

/** Includes the status of the first clusters. A cluster that has just gone is omitted. */
async function treeOf({ fleets, clusters }: ControlPlane, fleet: FleetRun): Promise<FleetTree> {
  const report = await fleets.status(fleet);
  const shown = (report.status?.clusters ?? [])
    .filter(({ stage }) => stage !== 'ended')
    .slice(0, shownClusters);
  const members = await Promise.all(
    shown.map(({ cluster }) => clusters.status(cluster).catch(() => null)),
  );
  // Another rollout may be migrating the cluster.
  const own = members.flatMap((one) => (one?.rolloutId === report.rolloutId ? one : []));
  return { ...report, members: own };
}

export async function list(options: FleetOptions & { readonly limit: number }): Promise<void> {
  const found = await withControlPlane(options, ({ fleets }) =>
    fleets.list({ limit: options.limit }),
  );
  printRuns(options.output, found, {
    what: 'rollouts',
    subject: 'fleet',
    names: ({ fleet, rolloutId }) => [fleet, rolloutId],
  });
}

export async function finalize(fleet: string, options: SteerOptions): Promise<void> {
  if (options.yes !== true) await confirmName(fleet);
  await steer({ send: finalizeFleet }, goals.finalize)(fleet, options);
}

const requests = withSenders(fleetRequests, ({ fleets }) => fleets);

const steer = rolloutSteering({
  kind: 'fleet',
  look: async ({ fleets }, fleet, rolloutId) =>
    watchedFleet(await fleets.status({ fleet, rolloutId })),
  watch: (plane, fleet, options, rolloutId) => watchFleet(plane, { fleet, rolloutId }, options),
});

export const pause = steer(requests.pause);
export const resume = steer(requests.resume, goals.resume);
export const approve = steer(requests.approve);
export const abandon = steer(requests.abandon);
export const stop = steer(requests.stop);
export const rollback = steer(requests.rollback, goals.rollback);
export function throttle(name: string, bytes: number | null, options: SteerOptions): Promise<void> {
  return steer(requests.throttle)(name, { ...options, bytesPerSecond: bytes });
}
export function skip(name: string, cluster: string, options: SteerOptions): Promise<void> {
  return steer(requests.skip)(name, { ...options, cluster });
}
export function passGate(name: string, gate: string, options: SteerOptions): Promise<void> {
  return steer(requests['pass-gate'])(name, { ...options, gate });
}
