/** `quorumshift fleet health`: the table of all clusters. */
import { checkFleet } from '../../client/health/check-fleet.ts';
import { checkIntervalMs } from '../../client/health/keep-checking.ts';
import { readControlConfig } from '../../control/control-config-file.ts';
import { fleetHealth } from '../../control/health/fleet-health.ts';
import { fail } from '../../core/errors.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import {
  ageText,
  earlierUsageMs,
  hasFailedRun,
  outcomeText,
  problemText,
  riskText,
} from '../../core/view/health-view.ts';
import type { ClusterHealth } from '../../schemas/http/cluster-health.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { withControlStore, type ControlStoreOptions } from '../options/control-store-options.ts';
import { withTemporal } from '../options/temporal-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

interface HealthOptions extends ConnectionOptions, ControlStoreOptions {
  readonly check?: boolean;
  readonly output: OutputFormat;
}

export async function health(options: HealthOptions): Promise<void> {
  const plane = byApi(options);
  if (plane !== null && options.check === true) {
    const reason = '--check needs the control store: run it on the control machine, without --api';
    throw fail('usage.invalid', { reason });
  }
  const clusters = await (plane?.fleetHealth() ?? fromStore(options));
  print(options.output, { t: 'fleet-health', clusters }, () => healthText(clusters));
}

function fromStore(options: HealthOptions): Promise<ClusterHealth[]> {
  return withControlStore(options, { create: false }, async (store) => {
    if (options.check === true) {
      const { controlConfig } = options;
      const config = controlConfig === undefined ? null : await readControlConfig(controlConfig);
      const how = { notifies: config?.notify !== null, everyMs: checkIntervalMs(config ?? {}) };
      await withTemporal(options, ({ client }) =>
        checkFleet({ client, store, ...how }, { all: true }),
      );
    }
    return fleetHealth(store);
  });
}

function healthText(clusters: readonly ClusterHealth[]): string {
  if (clusters.length === 0) return 'There are no clusters yet. "quorumshift enroll" adds one.';
  const head = [
    'cluster',
    'health',
    'family',
    'size',
    'reclaimable',
    'disk',
    'last result',
    'next run',
  ];
  const notes = clusters.flatMap(({ cluster, problems, lastResult }) => [
    ...problems.map((one) => `${cluster}: ${problemText(one, Date.now())}`),
    ...(lastResult?.reason ? [`${cluster}: last result: ${lastResult.reason}`] : []),
  ]);
  return [textTable([head, ...clusters.map(cellsOf)]), '', ...notes].join('\n').trimEnd();
}

function cellsOf(row: ClusterHealth): string[] {
  const { checkedMs, usage, lastResult, nextRun } = row;
  const result = lastResult === null ? '-' : aged(outcomeText(lastResult), lastResult.atMs);
  return [
    row.cluster,
    checkedMs === null ? 'not checked yet' : aged(row.health, checkedMs),
    usage?.families.join(', ') ?? '-',
    usage === null ? '-' : aged(bytesText(usage.bytes), earlierUsageMs(row)),
    usage?.reclaimableBytes == null ? '-' : bytesText(usage.reclaimableBytes),
    usage === null ? '-' : `${usage.diskPercent} % on ${usage.diskHost}`,
    hasFailedRun(row) ? 'failed, still open' : result,
    nextRun === null
      ? '-'
      : `${new Date(nextRun.atMs).toISOString().slice(0, 16)}Z${riskText(row)}`,
  ];
}

function aged(text: string, atMs: number | null): string {
  return atMs === null ? text : `${text} (${ageText(Date.now() - atMs)})`;
}
