/** `quorumshift schedule`: fleet rollouts that start automatically. */

import type { ScheduleChange, ScheduleGiven, Schedules } from '../../client/control-plane.ts';
import type { PlanProgress } from '../../client/fleet-estimate.ts';
import {
  scheduleRequests as requests,
  type ScheduleRequest,
} from '../../client/schedules/schedule-requests.ts';
import type { ScheduleReport } from '../../client/temporal/schedule-client.ts';
import { readInventory, readPolicy } from '../../control/inventory/inventory-file.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail, QuorumshiftError } from '../../core/errors.ts';
import { scheduleId } from '../../core/ids.ts';
import { isStanding } from '../../core/migration/overrides.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { fleetScheduleSchema, type FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { NextRun } from '../../schemas/http/estimate.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { byApi, withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import { settingsText, whenText } from '../../core/view/schedule-view.ts';
import { audited } from '../options/audited.ts';
import type { ControlStoreOptions } from '../options/control-store-options.ts';
import { selectionOf, type SelectionOptions } from '../options/cluster-selection.ts';
import { withRollouts, type RolloutInputOptions } from '../options/rollout-input.ts';
import { nextRunText, scheduleNotes, scheduleText } from '../text/fleet-text.ts';
import { print, toJson, type OutputFormat } from '../text/output.ts';
import { withPlanProgress } from '../text/plan-progress.ts';
import { warn } from '../text/terminal-text.ts';

export interface ScheduleOptions extends ConnectionOptions, ControlStoreOptions {
  readonly output: OutputFormat;
  readonly note: string;
}

interface CreateOptions extends ScheduleOptions, RolloutInputOptions, SelectionOptions {
  readonly fleet: string;
  readonly cron?: readonly string[];
  readonly every?: number;
  readonly at?: string;
  readonly timeZone: string;
  readonly overlap: 'skip' | 'buffer-one';
  readonly paused?: boolean;
}

interface UpdateOptions extends Partial<CreateOptions> {
  readonly output: OutputFormat;
  readonly allClusters?: boolean;
  readonly revision?: string;
}

/**
 * Runs `work` with this machine's control store. Null if the API is used, or if this user or
 * machine has no control store.
 */
export async function withLocalStore<T>(
  options: Partial<ScheduleOptions>,
  work: (store: ControlStore) => Promise<T>,
): Promise<T | null> {
  if (byApi(options) !== null) return null;
  const { withControlStore } = await import('../options/control-store-options.ts');
  return withControlStore(options, { create: false }, work).catch((error: unknown) => {
    if (!(error instanceof QuorumshiftError)) throw error;
    if ((options.controlDir ?? options.controlConfig) !== undefined)
      warn(`continuing without the control store: ${error.message}`);
    return null;
  });
}

async function completed(
  options: Partial<ScheduleOptions>,
  reports: ScheduleReport[],
): Promise<ScheduleReport[]> {
  const complete = await withLocalStore(options, async (store) => {
    const { withStored } = await import('../../client/schedules/stored-settings.ts');
    return withStored(store, reports);
  });
  return complete ?? reports;
}

async function described(
  schedule: string,
  options: Partial<ScheduleOptions>,
): Promise<ScheduleReport> {
  const report = await withSchedules(options, (client) => client.describe(schedule));
  return (await completed(options, [report]))[0] ?? report;
}

function withSchedules<T>(
  options: ConnectionOptions,
  work: (client: Schedules) => Promise<T>,
): Promise<T> {
  return withControlPlane(options, ({ schedules }) => work(schedules));
}

export async function create(schedule: string, options: CreateOptions): Promise<void> {
  const given = scheduleOf(schedule, options);
  const source = { selection: selectionOf(options), isFromFile: options.inventory !== undefined };
  if (given.followInventory === true && source.isFromFile) {
    const reason =
      '--follow-inventory follows the stored inventory: store the file with "quorumshift inventory put <file>", and omit --inventory';
    throw fail('usage.invalid', { reason });
  }
  const report = await withRollouts(
    { ...options, isStart: true },
    source.selection,
    async (plane, rollouts) => {
      await plane.createSchedule(given, rollouts, source);
      return plane.schedules.describe(schedule);
    },
  );
  print(options.output, { t: 'created', ...report }, () => scheduleText(report));
}

export async function update(schedule: string, options: UpdateOptions): Promise<void> {
  const { inventory: file, revision } = options;
  const api = byApi(options);
  if (api !== null && file !== undefined)
    throw fail('usage.invalid', { reason: 'the API pins its own inventory, so omit --inventory' });
  const change = await changeOf(options);
  const { changed } =
    (await api?.schedules.update(schedule, {
      ...change,
      ...(revision !== undefined && { revision }),
    })) ?? (await updateHere(schedule, change, options));
  const report = await described(schedule, options);
  const t = changed ? 'updated' : 'unchanged';
  print(options.output, { t, ...report }, () => `${t} schedule ${scheduleText(report)}`);
}

async function changeOf(options: UpdateOptions): Promise<ScheduleChange> {
  const { fleet, timeZone, overlap, note, followInventory, policy, allow } = options;
  const { cron, every, at, clusters, label, allClusters } = options;
  const settings = Object.entries({ fleet, timeZone, overlap, note, followInventory });
  return {
    ...Object.fromEntries(settings.filter(([, value]) => value !== undefined)),
    ...((cron ?? every ?? at) !== undefined && { when: timesOf(options) }),
    ...((clusters ?? label ?? allClusters) !== undefined && { selection: selectionOf(options) }),
    ...(policy !== undefined && { policy: await readPolicy(families, policy) }),
    ...(allow && { allow: allow.filter(isStanding) }),
  };
}

async function updateHere(schedule: string, change: ScheduleChange, options: UpdateOptions) {
  const { inventory: file, revision } = options;
  const terms = {
    inventory: file === undefined ? undefined : await readInventory(families, file),
    expected: revision === undefined ? undefined : [revision],
  };
  const { withTemporal } = await import('../options/temporal-options.ts');
  const { withControlStore } = await import('../options/control-store-options.ts');
  const { updateSchedule } = await import('../../client/schedules/edit-schedule.ts');
  const line = {
    action: 'schedule.update',
    name: schedule,
    subject: scheduleId(schedule),
    reason: settingsText({ ...change, reason: Object.keys(change).join(', ') }),
  };
  return withTemporal(options, (given) =>
    withControlStore(options, { create: false }, (store) =>
      audited(store, line, () =>
        updateSchedule({ ...given, store, identity: identity() }, { ...change, schedule }, terms),
      ),
    ),
  );
}

const givenSchema = fleetScheduleSchema.omit({ snapshot: true, policy: true, requestedBy: true });

/** Builds a schedule from the command's options. @throws `usage.invalid` */
function scheduleOf(schedule: string, options: CreateOptions): ScheduleGiven {
  const { fleet, timeZone, overlap, note, paused = false, followInventory } = options;
  const when = timesOf(options);
  const given = {
    schedule,
    fleet,
    timeZone,
    overlap,
    note,
    paused,
    when,
    ...(followInventory && { followInventory }),
  };
  const parsed = givenSchema.safeParse(given, inPlainWords);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const reason = `${issue?.path.join('.') ?? ''} ${issue?.message ?? 'is invalid'}`;
  throw fail('usage.invalid', { reason });
}

function timesOf({ cron, every, at }: Partial<CreateOptions>): FleetSchedule['when'] {
  if (cron !== undefined) return { cron: [...cron] };
  if (every !== undefined) return { everySeconds: every, offsetSeconds: 0 };
  if (at !== undefined) return { at };
  throw fail('usage.invalid', { reason: 'give a time with --cron, --every or --at' });
}

export async function list(options: ScheduleOptions & { readonly limit: number }): Promise<void> {
  const found = await completed(
    options,
    await withSchedules(options, (client) =>
      client.list({
        limit: options.limit,
        onUnreadable: (_, reason) => warn(reason),
      }),
    ),
  );
  if (options.output === 'jsonl') {
    for (const one of found) process.stdout.write(`${toJson(one)}\n`);
    return;
  }
  print(options.output, found, () =>
    found.length === 0 ? 'no schedules' : found.map(lineOf).join('\n'),
  );
}

function lineOf(report: ScheduleReport): string {
  const { schedule, fleet, when, timeZone, next, missed, paused } = report;
  const [first = 'never again'] = next.map((iso) => zonedText(iso, timeZone));
  const due = paused ? 'paused' : first;
  const late = missed === 0 ? '' : `  missed ${missed}`;
  const line = `${schedule.padEnd(24)} ${fleet.padEnd(24)} ${due.padEnd(38)} ${whenText(when, timeZone)}${late}`;
  return [line, ...scheduleNotes(report).map((note) => `  ${note}`)].join('\n');
}

export async function show(schedule: string, options: ScheduleOptions): Promise<void> {
  const report = await described(schedule, options);
  print(options.output, report, () => scheduleText(report));
}

type PlanOptions = ScheduleOptions & { readonly measure: number };

export async function plan(schedule: string, options: PlanOptions): Promise<void> {
  const { measure } = options;
  const found = await withPlanProgress(
    (onProgress) =>
      byApi(options)?.schedules.plan(schedule, { measure }) ??
      planHere(schedule, options, onProgress),
  );
  print(options.output, { t: 'plan', ...found }, () => nextRunText(found));
  if (found.clusters.some(({ refusals }) => refusals.length > 0))
    process.exitCode = exitCodes.refused;
}

async function planHere(
  schedule: string,
  options: PlanOptions,
  onProgress: PlanProgress,
): Promise<NextRun> {
  const { withTemporal } = await import('../options/temporal-options.ts');
  const { withControlStore } = await import('../options/control-store-options.ts');
  const { planNextRun } = await import('../../client/schedules/plan-schedule.ts');
  return withTemporal(options, (given) =>
    withControlStore(options, { create: false }, (store) =>
      planNextRun({ ...given, store, identity: identity() }, schedule, options.measure, onProgress),
    ),
  );
}

function steer(done: string, request: ScheduleRequest) {
  return async (schedule: string, options: ScheduleOptions): Promise<void> => {
    await withSchedules(options, (client) => request.send(client, schedule, options.note));
    print(options.output, { t: done, schedule }, () => `${done} schedule ${schedule}`);
  };
}

export const pause = steer('paused', requests.pause);
export const resume = steer('resumed', requests.resume);

export async function remove(schedule: string, options: ScheduleOptions): Promise<void> {
  await steer('deleted', requests.delete)(schedule, options);
  // Without a local store, the store worker removes the stored copy a little later.
  await withLocalStore(options, (store) => store.schedules.declare(schedule, null));
}
