/**
 * One round of the fleet's check: checks what is due, stores it, and notifies of each change. All
 * state is in the store, so any control worker can make the next round. A notification is stored
 * before its check, under an id that a repetition shares.
 */
import { createHash } from 'node:crypto';

import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import type { ClusterCheck, ScheduleCheck } from '../../control/health/health-table.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { clusterWorkflowId, scheduleId } from '../../core/ids.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import { countText } from '../../core/text/amount-text.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { hasFailedRun, waitingKey } from '../../core/view/health-view.ts';
import { checkCluster, clustersAtOnce, type MachineProblems } from './check-cluster.ts';
import { newsOf } from './check-news.ts';
import { fleetFailures, listedAsFailed, type FleetFailures } from './failed-run.ts';
import { fleetSubjects, type CheckSubject } from './fleet-subjects.ts';

export interface FleetChecker {
  readonly client: Client;
  readonly store: ControlStore;
  /** Whether notifications have a recipient. */
  readonly notifies: boolean;
  readonly everyMs: number;
  readonly signal?: AbortSignal;
}

/** A cluster with a problem is checked this often, and every cluster this long before a run. */
const hourMs = 3_600_000;

/**
 * Checks the clusters that are due, and stores the results.
 * @param all also checks the clusters that are not due
 */
export async function checkFleet(checker: FleetChecker, { all = false } = {}): Promise<void> {
  const { client, store } = checker;
  // A check is as old as the schedules and the inventory that it has read.
  const checkedMs = Date.now();
  const { schedules, clusters } = await fleetSubjects(client, store);
  await recordSchedules(checker, schedules, all);
  const known = new Map((await store.health.clusters()).map((one) => [one.cluster, one]));
  const results = await store.health.lastResults();
  const failures = await store.health.openFailures();
  const listed = await listedAsFailed(client);
  const fleets = await fleetFailures(client, store);
  const machines: MachineProblems = new Map();
  await pLimit(clustersAtOnce).map(clusters, async (subject) => {
    const before = known.get(subject.cluster);
    known.delete(subject.cluster);
    const endedMs = results.get(subject.cluster)?.lastResult?.atMs ?? 0;
    const failedMs = failures.get(subject.cluster)?.atMs ?? 0;
    const isListed = listed.has(subject.cluster) || fleets.failed.has(subject.cluster);
    // A fleet that does not answer may still have this failure.
    if (!all && before?.isListed && !isListed && fleets.silent.length > 0) return;
    const eventsMs = [endedMs, failedMs, ...subject.runs.map(({ atMs }) => atMs - hourMs)];
    const isNews =
      all ||
      before === undefined ||
      isListed !== (before.isListed ?? false) ||
      eventsMs.some((ms) => before.checkedMs < ms && ms <= Date.now());
    // The start of a run is no reason for a check, but its end is.
    const hasChanged =
      !subject.runs.some(({ isRunning }) => isRunning) &&
      before?.subject !== subjectDigest(subject);
    if (isNews || hasChanged || before.dueMs <= Date.now())
      await recordCluster(checker, subject, {
        before,
        isNews,
        isListed,
        machines,
        fleets,
        checkedMs,
      });
  });
  for (const name of known.keys()) await store.health.forget('cluster', name);
}

interface Occasion {
  readonly checkedMs: number;
  readonly before: ClusterCheck | undefined;
  readonly isNews: boolean;
  readonly isListed: boolean;
  readonly machines: MachineProblems;
  readonly fleets: FleetFailures;
}

async function recordCluster(
  checker: FleetChecker,
  subject: CheckSubject,
  { before, isNews, isListed, machines, fleets, checkedMs }: Occasion,
): Promise<void> {
  const { client, store, everyMs } = checker;
  const { cluster, runs } = subject;
  const found = await checkCluster(client, subject, { known: before?.problems, machines, fleets });
  checker.signal?.throwIfAborted();
  const { health, usage, expiresMs } = found;
  // During a run the checks of a plan are left out, so their absence is no repair.
  const isPartial = runs.some(({ isRunning }) => isRunning) && !(before && hasFailedRun(before));
  // A run notifies of its own wait.
  const waits = found.problems.filter(({ key }) => key === waitingKey);
  const present = found.problems.filter(({ key }) => key !== waitingKey);
  const earlier = before?.problems.filter(({ key }) => key !== waitingKey) ?? [];
  const notified = before?.notified ?? earlier.map(({ key }) => key);
  const problems =
    isPartial && present.length === 0
      ? earlier
          .filter(({ key }) => notified.includes(key))
          .map((one) => ({ atMs: before?.checkedMs ?? checkedMs, ...one }))
      : present;
  const keys = problems.map(({ key }) => key).toSorted();
  const news = newsOf(keys, notified, found.notifiedByRun ?? []);
  const isFine = problems.length === 0;
  if (news.isNews) {
    const names = runs.map(({ schedule }) => schedule).join(', ');
    const state = names === '' ? 'has a problem' : `is not ready for the next run of ${names}`;
    const text = isFine
      ? 'passes its checks again'
      : `${state}: ${problems.map((one) => withoutOutput(one.text)).join('; ')}`;
    const id = `${before?.checkedMs ?? 0}/${digestOf(keys)}`;
    await notify(checker, {
      subject: clusterWorkflowId(cluster),
      id,
      isFine,
      text: `cluster ${cluster} ${text}`,
    });
  }
  const { sampledMs = 0, firstMs = checkedMs } = before ?? {};
  const isSampled = usage !== null && (isNews || usage.atMs - sampledMs >= everyMs * 0.9);
  await store.health.putCluster({
    cluster,
    health,
    problems: [...waits, ...problems],
    usage: usage ?? before?.usage ?? null,
    expiresMs: expiresMs ?? (health === 'healthy' ? null : (before?.expiresMs ?? null)),
    checkedMs,
    dueMs:
      checkedMs +
      (isFine && waits.length === 0 && health === 'healthy' ? everyMs : Math.min(everyMs, hourMs)),
    firstMs,
    sampledMs: isSampled ? usage.atMs : sampledMs,
    subject: subjectDigest(subject),
    isListed,
    notified: news.notified,
  });
}

async function recordSchedules(
  checker: FleetChecker,
  checks: readonly ScheduleCheck[],
  isAsked: boolean,
): Promise<void> {
  const { health } = checker.store;
  const known = new Map((await health.schedules()).map((one) => [one.schedule, one]));
  for (const check of checks) {
    const { schedule, skipped, problem } = check;
    const before = known.get(schedule) ?? { skipped: 0, problem: null, checkedMs: 0 };
    const earlier = known.get(schedule)?.pause;
    known.delete(schedule);
    const say = (text: string, isFine: boolean) =>
      notify(checker, {
        subject: scheduleId(schedule),
        id: digestOf([before.checkedMs, text]),
        isFine,
        text,
      });
    if (skipped > before.skipped) {
      const runs = countText(skipped - before.skipped, 'run');
      await say(
        `schedule ${schedule} has skipped ${runs}, because the previous run was still in progress`,
        false,
      );
    }
    if (problem !== before.problem)
      await say(`schedule ${schedule}: ${problem ?? 'It is up to date again.'}`, problem === null);
    const { sinceMs = check.checkedMs, isReported: wasReported = false } = earlier ?? {};
    const isReported = wasReported || isAsked || check.checkedMs - sinceMs >= checker.everyMs;
    const pause = check.pause && { ...check.pause, sinceMs, isReported };
    if (pause && isReported && !wasReported)
      await say(`schedule ${schedule}: ${pause.text}`, false);
    if (wasReported && check.nextMs !== null) await say(`schedule ${schedule} was resumed`, true);
    await health.putSchedule({ ...check, ...(pause && { pause }) });
  }
  for (const name of known.keys()) await health.forget('schedule', name);
}

async function notify(
  { store, notifies }: FleetChecker,
  { subject, id, isFine, text }: { subject: string; id: string; isFine: boolean; text: string },
): Promise<void> {
  const kind = isFine ? 'ended' : 'failed';
  if (notifies) await store.notices.put({ id: `${subject}/check/${id}`, kind, subject, text });
}

function subjectDigest({ members, runs }: CheckSubject): string {
  return digestOf([members, runs]);
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(canonicalJson(value)).digest('hex').slice(0, 32);
}
