/** Prints which serving nodes a rollback will stop, either before the request or in a dry run. */
import pLimit from 'p-limit';
import pTimeout from 'p-timeout';

import type { ControlPlane } from '../../client/control-plane.ts';
import { fail } from '../../core/errors.ts';
import { parseReplica, replicaText } from '../../core/ids.ts';
import type { ReplicaReport } from '../../core/view/replica-view.ts';
import { rollbackStopsText, stopsToRollBack } from '../../core/view/rollback-stops.ts';
import { withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { print, type OutputFormat } from '../text/output.ts';

interface RollbackOptions extends ConnectionOptions {
  readonly output: OutputFormat;
  readonly dryRun?: boolean;
  readonly member?: string | null;
}

interface RollbackPlan {
  /** As `<cluster>/<member>`. */
  readonly stops: string[];
  readonly unknown: string[];
}

type Kind = 'replica' | 'cluster' | 'fleet';

/** How long to wait for the statuses. The time is short, because a rollback may be urgent. */
const patienceMs = 3_000;
const askedAtOnce = 8;

/** @returns whether the rollback is to be requested @throws in a dry run, as a status does */
export async function announceRollback(
  kind: Kind,
  name: string,
  options: RollbackOptions,
): Promise<boolean> {
  const { dryRun = false, output, member = null } = options;
  if (!dryRun && output !== 'text') return true;
  const read = (signal?: AbortSignal): Promise<RollbackPlan> =>
    withControlPlane(options, (plane) =>
      planOf(plane, { kind, name, member }, signal ? { signal } : {}),
    );
  if (dryRun) {
    const plan = await read();
    const text = `nothing was changed; ${rollbackStopsText(plan.stops, plan.unknown)}`;
    print(output, { t: 'rollback-plan', ...plan }, () => text);
    return false;
  }
  const late = { milliseconds: patienceMs, fallback: () => null };
  // Ignore a failure here, because the rollback request itself reports what is wrong.
  const plan = await pTimeout(read(AbortSignal.timeout(patienceMs)), late).catch(() => null);
  if (plan !== null && plan.stops.length > 0)
    print(output, plan, () => rollbackStopsText(plan.stops, plan.unknown));
  return true;
}

async function planOf(
  plane: ControlPlane,
  { kind, name, member }: { kind: Kind; name: string; member: string | null },
  call: { readonly signal?: AbortSignal },
): Promise<RollbackPlan> {
  if (kind === 'replica') return ofMigration(await plane.migrations.status(parseReplica(name)));
  if (kind === 'cluster') {
    const { status, migrations } = await plane.clusters.status(name, call);
    if (status === null) return { stops: [], unknown: [name] };
    const members = status.members.filter((one) => one.member === (member ?? one.member));
    if (members.length === 0)
      throw fail('usage.invalid', { reason: `cluster ${name} has no member ${member}` });
    const open = members.filter(({ stage }) => ['moving', 'soaking', 'failed'].includes(stage));
    return joined(
      open.map((one) => {
        const own = migrations.find(({ replica }) => replica.member === one.member);
        if (own !== undefined) return ofMigration(own);
        return { stops: [], unknown: one.report?.outcome ? [] : [`${name}/${one.member}`] };
      }),
    );
  }
  const { status } = await plane.fleets.status(name, call);
  if (status === null) return { stops: [], unknown: [name] };
  const { moving, soaking, failed } = status.counts;
  // If very many clusters are open, a status names only the first few.
  const unnamed = moving + soaking + failed - status.clusters.length;
  const plans = await pLimit(askedAtOnce).map(status.clusters, ({ cluster }) =>
    planOf(plane, { kind: 'cluster', name: cluster, member: null }, call).catch(() => ({
      stops: [],
      unknown: [cluster],
    })),
  );
  return joined([
    ...plans,
    { stops: [], unknown: unnamed > 0 ? [`${unnamed} more clusters`] : [] },
  ]);
}

function ofMigration({ replica, run, status }: ReplicaReport): RollbackPlan {
  const name = replicaText(replica);
  if (status === null || (run !== 'running' && run !== 'completed'))
    return { stops: [], unknown: [name] };
  const { view, phase } = status;
  const stops = view !== null && phase !== null && stopsToRollBack({ ...view, phase });
  return { stops: stops ? [name] : [], unknown: [] };
}

function joined(plans: readonly RollbackPlan[]): RollbackPlan {
  return {
    stops: plans.flatMap(({ stops }) => stops),
    unknown: plans.flatMap(({ unknown }) => unknown),
  };
}
