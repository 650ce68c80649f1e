/** Creates and changes schedules: first in Temporal, which detects conflicts, then in the store. */
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import {
  clusterChanges,
  pinnedClusters,
  stillSelected,
} from '../../control/rollouts/outdated-schedule.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { fieldDifferences, type FieldDifference } from '../../core/text/field-differences.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { SchedulePlan } from '../../schemas/http/schedule.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { readOrders } from '../../worker/agent/orders/grants.ts';
import type { ScheduleChange, ScheduleGiven, ScheduleSource } from '../control-plane.ts';
import { ScheduleClient, specOf } from '../temporal/schedule-client.ts';
import { revisionOf } from '../temporal/schedule-settings.ts';
import {
  basisOf,
  declare,
  isSame,
  pin,
  refusal,
  requireKey,
  rolloutsFor,
  storedInventory,
  trustedBasis,
  type Basis,
  type Editor,
} from './pinning.ts';
import { schedulePlan } from './plan-schedule.ts';

/**
 * Pins the configuration, and creates the schedule. A repeated call recognizes the schedule that it
 * created by its unique pinned configuration.
 */
export async function createSchedule(
  editor: Editor,
  given: ScheduleGiven,
  {
    rollouts,
    ...source
  }: ScheduleSource & {
    readonly rollouts: readonly ClusterRollout[];
    readonly isApplied?: true;
  },
): Promise<void> {
  const schedules = new ScheduleClient(editor);
  // Wrong times are refused before anything is stored.
  specOf(given);
  const { pinnedId, ...pinned } = await pin(editor, given.fleet, rollouts);
  const whole = { ...given, ...pinned };
  if (source.isApplied) await claim(editor, whole, source);
  try {
    await schedules.create(whole, { pinnedId });
  } catch (error) {
    if (!hasCode(error, 'schedule.exists')) throw error;
    if ((await schedules.describe(given.schedule)).snapshot !== whole.snapshot) throw error;
  }
  await declare(editor, whole, source);
}

/**
 * Records an apply's ownership first, so that a later apply can prune what a killed apply created.
 */
async function claim(...[editor, whole, source]: Parameters<typeof declare>): Promise<void> {
  const { schedule } = whole;
  try {
    await new ScheduleClient(editor).definition(schedule);
  } catch (error) {
    if (hasCode(error, 'schedule.not-found')) return declare(editor, whole, source);
    throw error;
  }
  throw fail('schedule.exists', { schedule });
}

interface Terms {
  /** The schedule must have one of these revisions, unless nothing would change. */
  readonly expected?: readonly string[] | undefined;
  /** An inventory from a file, to use instead of the stored one. */
  readonly inventory?: DeclaredInventory | undefined;
  /** The inventory that will be stored when the change is made. */
  readonly stored?: DeclaredInventory | undefined;
  /** The change repeats every setting, so only those that differ count as given. */
  readonly isWhole?: boolean;
}

interface Pinning {
  readonly fleet: string;
  readonly policy: RolloutPolicy;
  readonly rollouts: readonly ClusterRollout[];
  readonly source: ScheduleSource;
}

/** Reads and checks all that a change needs. */
async function plannedUpdate(
  editor: Editor,
  { schedule, ...change }: ScheduleChange & { readonly schedule: string },
  terms: Terms,
) {
  const schedules = new ScheduleClient(editor);
  const present = await schedules.definition(schedule);
  const basis = await basisOf(editor, present);
  const { policy: _policy, selection: _selection, allow: _allow, ...settings } = change;
  const { followInventory = basis?.followInventory ?? false } = change;
  if (followInventory && terms.inventory !== undefined)
    throw refusal(schedule, 'it follows the stored inventory, so omit --inventory');
  const pinning = pinsAgain(change, basis, terms)
    ? await pinningOf(editor, { present, basis, change, terms })
    : null;
  const restoresTimes =
    (change.when ?? change.timeZone) !== undefined &&
    (await schedules.describe(schedule)).timesInTemporal !== undefined;
  const unpinned = { ...present, ...settings, followInventory };
  return { present, basis, pinning, restoresTimes, unpinned };
}

/**
 * Changes the given settings, and pins the configuration again if they require that.
 * @throws `schedule.not-found`, `schedule.changed`, `schedule.not-updated`, `rollout.invalid`
 */
export async function updateSchedule(
  editor: Editor,
  change: ScheduleChange & { readonly schedule: string },
  terms: Terms = {},
): Promise<{ schedule: string; revision: string; changed: boolean }> {
  const { schedule } = change;
  const planned = await plannedUpdate(editor, change, terms);
  const { present, basis, pinning, restoresTimes, unpinned } = planned;
  const pinned = pinning && (await pin(editor, pinning.fleet, pinning.rollouts));
  const { pinnedId, ...after } = { ...unpinned, ...pinned };
  const [before, revision] = [revisionOf(present), revisionOf(after)];
  const changed = revision !== before || restoresTimes;
  if (changed) {
    requireRevision(schedule, terms.expected, before);
    await new ScheduleClient(editor).replace(after, { revision: before, pinnedId, restoresTimes });
    const { followInventory } = after;
    if (pinning !== null) await declare(editor, after, { ...basis, ...pinning.source });
    else if (basis?.doubt === null && followInventory !== basis.followInventory)
      await declare(editor, { ...after, ...basis, followInventory }, basis);
  }
  return { schedule, revision, changed };
}

/** @throws `schedule.changed` unless the schedule has one of the expected revisions */
export function requireRevision(
  schedule: string,
  expected: readonly string[] | undefined,
  actual: string | null,
): void {
  if (
    expected === undefined ||
    (actual !== null && expected.some((one) => [actual, '*'].includes(one)))
  )
    return;
  const details = { schedule, expected: expected.join(', '), actual: actual ?? 'none' };
  throw fail('schedule.changed', details);
}

/** All settings of a schedule. An absent `paused` or `note` stays as it is. */
export type WholeSchedule = Omit<ScheduleGiven, 'paused' | 'note'> &
  ScheduleChange &
  Required<Pick<ScheduleChange, 'policy' | 'selection'>>;

export interface SchedulePreview {
  /** Null if the schedule does not exist. */
  readonly revision: string | null;
  /** Empty if the schedule does not exist, or would not change. */
  readonly differences: FieldDifference[];
  readonly plan: SchedulePlan;
}

/**
 * Tells what a creation or a replacement would do, and changes nothing.
 * @throws as {@link updateSchedule}, and `usage.invalid` for its times
 */
export async function previewSchedule(
  editor: Editor,
  { followInventory = false, ...whole }: WholeSchedule,
  stored?: DeclaredInventory,
): Promise<SchedulePreview> {
  const given = { ...whole, followInventory };
  const planned = await plannedUpdate(editor, given, { stored, isWhole: true }).catch(
    (error: unknown) => (hasCode(error, 'schedule.not-found') ? null : Promise.reject(error)),
  );
  if (planned === null) {
    specOf(given);
    const inventory = stored ?? (await storedInventory(editor.store));
    const plan = schedulePlan(
      { paused: false, ...given },
      rolloutsFor(editor, { ...given, inventory }),
    );
    return { revision: null, differences: [], plan };
  }
  const { present, basis, pinning, restoresTimes, unpinned } = planned;
  const after = { ...unpinned, policy: pinning?.policy ?? present.policy };
  const pinned = await pinnedClusters(editor.store, present.snapshot);
  const clusters = pinning?.rollouts ?? pinned;
  const differences = fieldDifferences(
    { ...comparedSettings(present), selection: basis?.selection },
    {
      ...comparedSettings(after),
      selection: given.selection,
      clusters: clusterChanges(pinned, clusters),
      times: restoresTimes ? 'restored after an edit in Temporal' : null,
    },
  );
  if (pinning !== null && differences.length === 0)
    differences.push({ field: 'order', from: null, to: 'pinned and signed again' });
  if (differences.length > 0) specOf(after);
  return { revision: revisionOf(present), differences, plan: schedulePlan(after, clusters) };
}

function comparedSettings(given: FleetSchedule): object {
  const { fleet, when, timeZone, overlap, paused, note, followInventory, policy } = given;
  return { fleet, when, timeZone, overlap, paused, note, followInventory, policy };
}

/**
 * Tells whether a change needs a new pinned configuration. New times alone keep the pinned
 * configuration. An empty change asks for the current configuration.
 */
function pinsAgain(change: ScheduleChange, basis: Basis | null, terms: Terms): boolean {
  const { fleet, policy, selection, allow, followInventory } = change;
  if (followInventory === true || Object.keys(change).length === 0) return true;
  if (terms.isWhole !== true || basis?.doubt !== null)
    return (fleet ?? policy ?? selection ?? allow ?? terms.inventory) !== undefined;
  return !isSame([fleet, policy, selection], [basis.fleet, basis.policy, basis.selection]);
}

/** Plans a new pinned configuration. Null if the present pinned configuration is the right one. */
async function pinningOf(
  editor: Editor,
  given: { present: FleetSchedule; basis: Basis | null; change: ScheduleChange; terms: Terms },
): Promise<Pinning | null> {
  const { present, basis, change, terms } = given;
  const { schedule } = present;
  const kept = (): Basis => trustedBasis(schedule, basis);
  const { fleet = kept().fleet, selection = kept().selection } = change;
  const policy = addOverrides(change.policy ?? kept().policy, change.allow);
  const isFromFile = terms.inventory !== undefined;
  if (basis?.isFromFile && !isFromFile && change.followInventory === undefined)
    throw refusal(schedule, 'it was pinned from a file, so give --inventory or --follow-inventory');
  const inventory =
    terms.inventory ?? terms.stored ?? (await editor.store.inventories.current())?.inventory;
  if (inventory === undefined) throw refusal(schedule, 'the control store has no inventory');
  // A new selection is checked for mistyped names. The present selection may name a removed
  // cluster.
  const isSameSelection = isSame(selection, basis?.selection ?? null);
  const clusters = stillSelected(inventory, selection).map(({ cluster }) => cluster);
  const isAsDeclared =
    basis?.doubt === null &&
    isSameSelection &&
    isSame(
      [fleet, policy, isFromFile, present.snapshot],
      [basis.fleet, basis.policy, basis.isFromFile, basis.snapshot],
    );
  if (isAsDeclared && clusters.length === 0 && (change.paused ?? present.paused)) return null;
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
  return isCurrent ? null : { fleet, policy, rollouts, source: { selection, isFromFile } };
}

function addOverrides(policy: RolloutPolicy, more: RolloutPolicy['allow'] = []): RolloutPolicy {
  if (more.length === 0) return policy;
  return { ...policy, allow: [...new Set([...(policy.allow ?? []), ...more])] };
}
