/** One row for each cluster, from the store alone. */
import { standingAt } from '../../core/migration/freezes.ts';
import { failedProblem, hasFailedRun, urgencyOf } from '../../core/view/health-view.ts';
import type { ClusterHealth } from '../../schemas/http/cluster-health.ts';
import { coverageOf } from '../freezes/freeze-coverage.ts';
import type { ControlStore } from '../store/control-store.ts';

/** A check that is this late no longer vouches for its cluster. */
const lateMs = 6 * 3_600_000;

const overdue = {
  key: 'overdue',
  text: 'Its check is overdue. Make sure that "quorumshift control" runs, and read its log.',
};

/** Clusters with problems come first. */
export async function fleetHealth(store: ControlStore): Promise<ClusterHealth[]> {
  const [stored, checked, all, results, failures, freezes, coverage] = await Promise.all([
    store.inventories.current(),
    store.health.clusters(),
    store.health.schedules(),
    store.health.lastResults(),
    store.health.openFailures(),
    store.freezes.open(),
    coverageOf(store),
  ]);
  const checks = new Map(checked.map((one) => [one.cluster, one]));
  const schedules = all
    .flatMap((one) =>
      one.nextMs === null ? [] : { ...one, atMs: one.nextMs, names: new Set(one.clusters) },
    )
    .toSorted((a, b) => a.atMs - b.atMs);
  const pauses = all.flatMap(({ schedule, pause, clusters }) =>
    pause?.isReported ? { schedule, problem: pause.text, names: new Set(clusters) } : [],
  );
  const declared = stored?.inventory.clusters.map(({ cluster }) => cluster) ?? [];
  const names = [...new Set([...declared, ...checks.keys()])].toSorted();
  const rows = names.map((cluster): ClusterHealth => {
    const check = checks.get(cluster);
    const own = schedules.filter((one) => one.names.has(cluster));
    const [next] = own;
    const freeze =
      next && standingAt(freezes, next.atMs).find((one) => coverage.covers(one, cluster));
    const isLate = check !== undefined && Date.now() > check.dueMs + lateMs;
    const dueMs = Math.max(0, ...own.map(({ lastMs }) => lastMs ?? 0));
    const failure = failures.get(cluster);
    // The last check does not know of it, and so does not tell whether a server is down.
    const isUnseen = check && failure && failure.atMs > check.checkedMs && !hasFailedRun(check);
    const command = `quorumshift cluster status ${cluster}`;
    const blocked = own.map(({ schedule }) => schedule);
    const ofRun = isUnseen ? [failedProblem({ ...failure, command }, blocked)] : [];
    const paused = pauses.filter((one) => one.names.has(cluster));
    const ofSchedules = [...own, ...paused].flatMap(({ schedule, problem }) =>
      problem === null
        ? []
        : { key: `schedule/${schedule}`, text: `schedule ${schedule}: ${problem}` },
    );
    return {
      cluster,
      health: check === undefined || isLate || isUnseen ? 'unknown' : check.health,
      checkedMs: check?.checkedMs ?? null,
      problems: [
        ...ofRun,
        ...(isLate ? [overdue] : []),
        ...(check?.problems ?? []),
        ...ofSchedules,
      ],
      usage: check?.usage ?? null,
      expiresMs: check?.expiresMs ?? null,
      ...(results.get(cluster) ?? { lastResult: null, lastSuccessMs: null }),
      lastDueMs: check !== undefined && dueMs > check.firstMs ? dueMs : null,
      nextRun:
        next === undefined
          ? null
          : { schedule: next.schedule, atMs: next.atMs, ...(freeze && { freeze: freeze.id }) },
    };
  });
  return rows.toSorted((a, b) => urgencyOf(b) - urgencyOf(a));
}
