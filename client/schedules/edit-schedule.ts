/** Creates and changes schedules: first in Temporal, which detects conflicts, then in the store. */
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import {
  pinnedClusters,
  stillSelected,
  whyOutdated,
} from '../../control/rollouts/outdated-schedule.ts';
import type { Selection } from '../../control/rollouts/rollout-input.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { fail, hasCode } from '../../core/errors.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { readOrders } from '../../worker/agent/orders/grants.ts';
import type { ScheduleChange, ScheduleGiven, ScheduleSource } from '../control-plane.ts';
import { ScheduleClient, specOf, type ScheduleReport } from '../temporal/schedule-client.ts';
import { revisionOf } from '../temporal/schedule-settings.ts';
import {
  basisOf,
  declare,
  isSame,
  pin,
  refusal,
  requireKey,
  rolloutsFor,
  trustedBasis,
  type Basis,
  type Editor,
} from './pinning.ts';

/**
 * Pins the configuration, and creates the schedule. A repeated call recognizes the schedule that it
 * created by its unique pinned configuration.
 */
export async function createSchedule(
  editor: Editor,
  given: ScheduleGiven,
  { rollouts, ...source }: ScheduleSource & { readonly rollouts: readonly ClusterRollout[] },
): Promise<void> {
  const schedules = new ScheduleClient(editor);
  // Wrong times are refused before anything is stored.
  specOf(given);
  const { pinnedId, ...pinned } = await pin(editor, given.fleet, rollouts);
  const whole = { ...given, ...pinned };
  try {
    await schedules.create(whole, { pinnedId });
  } catch (error) {
    if (!hasCode(error, 'schedule.exists')) throw error;
    if ((await schedules.describe(given.schedule)).snapshot !== whole.snapshot) throw error;
  }
  await declare(editor, whole, source);
}

interface Terms {
  /** The schedule must have one of these revisions, unless nothing would change. */
  readonly expected?: readonly string[] | undefined;
  /** An inventory from a file, to use instead of the stored one. */
  readonly inventory?: DeclaredInventory | undefined;
  /** The change repeats every setting, so only those that differ count as given. */
  readonly isWhole?: boolean;
}

/**
 * Changes the given settings, and pins the configuration again if they require that.
 * @throws `schedule.not-found`, `schedule.changed`, `schedule.not-updated`, `rollout.invalid`
 */
export async function updateSchedule(
  editor: Editor,
  { schedule, ...change }: ScheduleChange & { readonly schedule: string },
  terms: Terms = {},
): Promise<{ schedule: string; revision: string; changed: boolean }> {
  const schedules = new ScheduleClient(editor);
  const present = await schedules.definition(schedule);
  const basis = await basisOf(editor, present);
  const { policy: _policy, selection: _selection, allow: _allow, ...settings } = change;
  const { followInventory = basis?.followInventory ?? false } = change;
  if (followInventory && terms.inventory !== undefined)
    throw refusal(schedule, 'it follows the stored inventory, so omit --inventory');
  const { source = basis?.doubt === null ? basis : null, pinned } = pinsAgain(change, basis, terms)
    ? await pinAgain(editor, { present, basis, change, terms })
    : {};
  const { pinnedId, ...after } = { ...present, ...settings, followInventory, ...pinned };
  const [before, revision] = [revisionOf(present), revisionOf(after)];
  const { expected = ['*'] } = terms;
  const restoresTimes =
    (change.when ?? change.timeZone) !== undefined &&
    (await schedules.describe(schedule)).timesInTemporal !== undefined;
  const changed = revision !== before || restoresTimes;
  if (changed) {
    if (!expected.includes('*') && !expected.includes(before))
      throw fail('schedule.changed', { schedule, expected: expected.join(', '), actual: before });
    await schedules.replace(after, { revision: before, pinnedId, restoresTimes });
    if (source !== null && (pinned !== undefined || followInventory !== basis?.followInventory))
      await declare(editor, pinned ? after : { ...after, ...basis, followInventory }, source);
  }
  return { schedule, revision, changed };
}

/**
 * Tells whether a change needs a new pinned configuration. New times alone keep the pinned
 * configuration. An empty change asks for the current one.
 */
function pinsAgain(change: ScheduleChange, basis: Basis | null, terms: Terms): boolean {
  const { fleet, policy, selection, allow, followInventory } = change;
  if (followInventory === true || Object.keys(change).length === 0) return true;
  if (terms.isWhole !== true || basis?.doubt !== null)
    return (fleet ?? policy ?? selection ?? allow ?? terms.inventory) !== undefined;
  return !isSame([fleet, policy, selection], [basis.fleet, basis.policy, basis.selection]);
}

async function pinAgain(
  editor: Editor,
  given: { present: FleetSchedule; basis: Basis | null; change: ScheduleChange; terms: Terms },
): Promise<{ source?: ScheduleSource; pinned?: Awaited<ReturnType<typeof pin>> }> {
  const { present, basis, change, terms } = given;
  const { schedule } = present;
  const kept = (): Basis => trustedBasis(schedule, basis);
  const { fleet = kept().fleet, selection = kept().selection } = change;
  const policy = addOverrides(change.policy ?? kept().policy, change.allow);
  const isFromFile = terms.inventory !== undefined;
  if (basis?.isFromFile && !isFromFile && change.followInventory === undefined)
    throw refusal(schedule, 'it was pinned from a file, so give --inventory or --follow-inventory');
  const inventory = terms.inventory ?? (await editor.store.inventories.current())?.inventory;
  if (inventory === undefined) throw refusal(schedule, 'the control store has no inventory');
  // A new selection is checked for mistyped names. The present one may name a removed cluster.
  const isSameSelection = isSame(selection, basis?.selection ?? null);
  const clusters = stillSelected(inventory, selection).map(({ cluster }) => cluster);
  const isAsDeclared =
    basis?.doubt === null &&
    isSameSelection &&
    isSame(
      [fleet, policy, isFromFile, present.snapshot],
      [basis.fleet, basis.policy, basis.isFromFile, basis.snapshot],
    );
  if (isAsDeclared && clusters.length === 0 && (change.paused ?? present.paused)) return {};
  const chosen = isSameSelection ? { clusters } : selection;
  const rollouts = rolloutsFor(editor, { inventory, policy, selection: chosen });
  const isSigned = (basis?.signed ?? present.signed ?? editor.keyDir) !== undefined;
  const key = isSigned ? await requireKey(editor, schedule) : undefined;
  const isCurrent =
    isAsDeclared &&
    key === readOrders(Object.values(present.signed ?? {}))[0]?.key &&
    isSame(
      await pinnedClusters(editor.store, present.snapshot),
      rollouts.map(({ cluster, members }) => ({ cluster, members })),
    );
  if (isCurrent) return {};
  return { source: { selection, isFromFile }, pinned: await pin(editor, fleet, rollouts) };
}

function addOverrides(policy: RolloutPolicy, more: RolloutPolicy['allow'] = []): RolloutPolicy {
  if (more.length === 0) return policy;
  return { ...policy, allow: [...new Set([...(policy.allow ?? []), ...more])] };
}

/** Adds the policy and the selection from the store, and says if a schedule is outdated. */
export async function withDeclarations(
  store: ControlStore,
  reports: readonly ScheduleReport[],
): Promise<ScheduleReport[]> {
  if (reports.length === 0) return [];
  const inventory = (await store.inventories.current())?.inventory;
  const complete = async (report: ScheduleReport): Promise<ScheduleReport> => {
    const declared = await store.schedules.declared(report.schedule);
    const { snapshot } = declared ?? report;
    const info = await store.snapshots.info(snapshot).catch((error: unknown) => {
      if (hasCode(error, 'snapshot.unknown')) return null;
      throw error;
    });
    if (info === null) return report;
    const selection: Selection = declared?.selection ?? {
      clusters: (await pinnedClusters(store, snapshot)).map(({ cluster }) => cluster),
    };
    const why = await whyOutdated(store, report, inventory);
    return {
      ...report,
      policy: info.policy,
      selection,
      pinnedClusters: (await pinnedClusters(store, report.snapshot)).map(({ cluster }) => cluster),
      followInventory: report.followInventory === true && declared?.followInventory === true,
      outdated: why !== null,
      notes: [...(why === null ? [] : [why]), ...(report.notes ?? [])],
    };
  };
  return Promise.all(reports.map(complete));
}
