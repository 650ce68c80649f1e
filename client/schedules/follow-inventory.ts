/** Pins and signs the schedules that follow the stored inventory, after it has changed (OPS-11). */
import { randomUUID } from 'node:crypto';

import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import type { StoredInventory } from '../../control/inventory/inventory-table.ts';
import {
  clusterChanges,
  pinnedClusters,
  stillSelected,
} from '../../control/rollouts/outdated-schedule.ts';
import { hasCode, messageOf } from '../../core/errors.ts';
import { scheduleId } from '../../core/ids.ts';
import type { FollowedSchedule } from '../../schemas/http/inventory.ts';
import { ScheduleClient } from '../temporal/schedule-client.ts';
import { revisionOf } from '../temporal/schedule-settings.ts';
import {
  basisOf,
  declare,
  pin,
  requireKey,
  rolloutsFor,
  trustedBasis,
  type Editor,
} from './pinning.ts';

/**
 * The suffix of the note of a schedule that resumes when it selects a cluster again. Existing
 * schedules store this text.
 */
export const emptyMark = '[paused while it selects no cluster]';

const attempts = 10;

interface Step {
  readonly shown: FollowedSchedule;
  run(): Promise<void>;
}

/** What {@link followInventory} would do if this inventory were stored. It changes nothing. */
export function planFollowing(
  editor: Editor,
  inventory: DeclaredInventory,
): Promise<FollowedSchedule[]> {
  return forFollowers(editor, async (name) => (await stepOf(editor, name, inventory))?.shown);
}

/**
 * Updates the schedules that follow the stored inventory. A schedule that cannot follow stays as it
 * is, and has a `problem` in the result.
 */
export function followInventory(editor: Editor): Promise<FollowedSchedule[]> {
  let stored: StoredInventory | null = null;
  // Reading thousands of clusters again for each schedule would take longer than all the rest.
  const current = async (): Promise<DeclaredInventory | null> => {
    const [newest] = await editor.store.inventories.history({ limit: 1 });
    if (newest?.digest !== stored?.digest) stored = await editor.store.inventories.current();
    return stored?.inventory ?? null;
  };
  return forFollowers(editor, async (name) => {
    let done: FollowedSchedule | undefined;
    // Another command may change the inventory or the schedule meanwhile.
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      const inventory = await current();
      const step = inventory && (await stepOf(editor, name, inventory));
      if (step === null) return done;
      try {
        await step.run();
        done ??= step.shown;
      } catch (error) {
        if (!hasCode(error, 'schedule.changed')) throw error;
      }
    }
    throw new Error('other commands keep changing it');
  });
}

async function forFollowers(
  { store }: Editor,
  work: (name: string) => Promise<FollowedSchedule | undefined>,
): Promise<FollowedSchedule[]> {
  const results: FollowedSchedule[] = [];
  for (const schedule of await store.schedules.following()) {
    try {
      const result = await work(schedule);
      if (result !== undefined) results.push(result);
    } catch (error) {
      if (hasCode(error, 'schedule.not-found')) continue;
      const reason = hasCode(error, 'schedule.not-updated') ? error.details['reason'] : undefined;
      results.push({ schedule, change: null, overrides: [], problem: reason ?? messageOf(error) });
    }
  }
  return results;
}

async function stepOf(
  editor: Editor,
  schedule: string,
  inventory: DeclaredInventory,
): Promise<Step | null> {
  const { store, identity: by } = editor;
  const schedules = new ScheduleClient(editor);
  const present = await schedules.definition(schedule);
  const { when, paused, note } = present;
  const found = await basisOf(editor, present);
  if (found?.followInventory !== true) return null;
  if ('at' in when && Date.parse(when.at) <= Date.now()) return null;
  const selected = stillSelected(inventory, found.selection);
  const isEmpty = selected.length === 0;
  const changes = clusterChanges(await pinnedClusters(store, present.snapshot), selected);
  const resumes = paused && note.endsWith(emptyMark);
  if (isEmpty ? paused : changes === null && !resumes) return null;

  const basis = trustedBasis(schedule, found);
  const { fleet, policy, signed } = basis;
  if (signed !== undefined) await requireKey(editor, schedule);
  const selection = { clusters: selected.map(({ cluster }) => cluster) };
  const rollouts = isEmpty ? null : rolloutsFor(editor, { inventory, policy, selection });
  const change = [changes, isEmpty && 'pauses until it selects a cluster', resumes && 'resumes']
    .filter(Boolean)
    .join('; ');
  const flags = (['stopLeader', 'smallGroup'] as const).filter((name) => policy[name] === true);
  const overrides = isEmpty ? [] : [...(policy.allow ?? []), ...flags];
  const run = async (): Promise<void> => {
    // An unsigned schedule stays unsigned.
    const signer = { ...editor, keyDir: signed && editor.keyDir };
    const { pinnedId, ...after } = {
      ...present,
      ...(isEmpty && { paused: true, note: `${note.slice(0, 900)} ${emptyMark}`.trim() }),
      ...(resumes && { paused: false, note: note.slice(0, -emptyMark.length).trim() }),
      ...(rollouts && (await pin(signer, fleet, rollouts))),
    };
    const line = {
      by,
      action: 'schedule.follow',
      subject: scheduleId(schedule),
      reason: `${change}; overrides: ${overrides.join(', ') || 'none'}`,
      digests: [basis.snapshot, after.snapshot],
    };
    await store.audit.append({ id: randomUUID(), ...line });
    await schedules.replace(after, { revision: revisionOf(present), pinnedId });
    if (!isEmpty) await declare(editor, after, basis);
    await store.audit.append({ id: randomUUID(), ...line, outcome: 'done' });
  };
  return { shown: { schedule, change, overrides, problem: null }, run };
}
