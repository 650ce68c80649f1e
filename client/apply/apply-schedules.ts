/**
 * Compares the schedules of a fleet's file with those in Temporal. An apply resumes no schedule.
 */
import type { Finding } from '../../activities/contract.ts';
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import {
  clusterChanges,
  pinnedClusters,
  stillSelected,
} from '../../control/rollouts/outdated-schedule.ts';
import { fail, hasCode, QuorumshiftError } from '../../core/errors.ts';
import { scheduleId } from '../../core/ids.ts';
import type { WithFreezes } from '../../core/migration/freezes.ts';
import { settingsText } from '../../core/view/schedule-view.ts';
import type { FileSchedule } from '../../schemas/fleet-file.ts';
import type { FleetSchedule } from '../../schemas/fleet-schedule.ts';
import { maxProblems } from '../../schemas/parsing/generated-values.ts';
import { copySchedule } from '../../worker/control/keep-schedules.ts';
import { createSchedule, previewSchedule, updateSchedule } from '../schedules/edit-schedule.ts';
import { emptyMark } from '../schedules/follow-inventory.ts';
import { basisOf, declare, rolloutsFor, trustedBasis, type Editor } from '../schedules/pinning.ts';
import { gateFindings } from '../temporal/check-gates.ts';
import { ScheduleClient } from '../temporal/schedule-client.ts';
import { zoneProblem } from '../temporal/schedule-spec.ts';
import {
  checkEmptied,
  noteRefusal,
  prunes,
  type ApplyStep,
  type FleetFile,
  type Planning,
} from './apply-plan.ts';

/** The control plane as the rest of the apply leaves it. */
interface Outlook {
  readonly inventory: DeclaredInventory;
  readonly freezesOf: (clusters: readonly string[]) => WithFreezes;
}

/** Temporal takes tens of milliseconds to describe a schedule. */
const plannedAtOnce = 10;

export async function planSchedules(
  planning: Planning,
  declared: FleetFile['schedules'],
  outlook: Outlook,
): Promise<{ deletions: ApplyStep[]; puts: ApplyStep[] }> {
  const { editor, problems } = planning;
  const puts: ApplyStep[] = [];
  if (declared === null) return { deletions: [], puts };
  const entries = Object.entries(declared);
  for (let at = 0; at < entries.length && problems.length < maxProblems; at += plannedAtOnce) {
    const batch = entries.slice(at, at + plannedAtOnce).map(([name, given]) => {
      const notes: string[] = [];
      return { name, given, notes, steps: planSchedule({ editor, notes }, name, given, outlook) };
    });
    await Promise.allSettled(batch.map(({ steps }) => steps));
    // The results keep the order of the file.
    for (const { name, given, notes, steps } of batch) {
      try {
        puts.push(...(await steps));
        planning.notes.push(...notes);
      } catch (error) {
        noteRefusal(planning, ['schedules', name, ...keyOf(error, given)], error);
      }
    }
  }
  const pruned: string[] = [];
  for (const name of await editor.store.schedules.applied()) {
    const old = Object.hasOwn(declared, name) ? null : await definitionOf(editor, name);
    if (old === null) continue;
    await checkSuccessors(planning, old, { declared, puts });
    if (prunes(planning, `schedule ${name}`)) pruned.push(name);
  }
  if (Object.keys(declared).length === 0) checkEmptied(planning, ['schedules'], pruned);
  return { deletions: pruned.map((name) => deletionOf(editor, name)), puts };
}

/**
 * Checks that renaming a paused schedule does not end its pause. A new schedule counts as the
 * successor if it has the same fleet, or shares a cluster.
 */
async function checkSuccessors(
  { editor, problems }: Planning,
  { schedule, fleet, snapshot, paused, note }: FleetSchedule,
  { declared, puts }: { declared: NonNullable<FleetFile['schedules']>; puts: readonly ApplyStep[] },
): Promise<void> {
  if (!paused || note.endsWith(emptyMark)) return;
  const held = new Set((await pinnedClusters(editor.store, snapshot)).map((one) => one.cluster));
  for (const { action, name, plan } of puts.flatMap(({ changes }) => changes)) {
    if (action !== 'create' || plan?.paused !== false) continue;
    if (declared[name]?.fleet !== fleet && !plan.pinnedClusters.some((one) => held.has(one)))
      continue;
    problems.push({
      path: ['schedules', name],
      message: `it would run in place of schedule ${schedule}, which is paused${note && ` (${note})`}. Add "paused: true", or first run "quorumshift schedule resume ${schedule}"`,
    });
  }
}

/** The setting that a refusal is about. */
function keyOf(error: unknown, given: FileSchedule): string[] {
  if (!(error instanceof QuorumshiftError)) return [];
  if (error.code === 'usage.invalid') return [zoneProblem(given) === null ? 'when' : 'timeZone'];
  if (error.code !== 'rollout.invalid') return [];
  const { subject, reason } = error.details;
  return [`${subject} ${reason}`.includes('the inventory') ? 'selection' : 'policy'];
}

function definitionOf(editor: Editor, schedule: string): Promise<FleetSchedule | null> {
  return new ScheduleClient(editor)
    .definition(schedule)
    .catch((error: unknown) =>
      hasCode(error, 'schedule.not-found') ? null : Promise.reject(error),
    );
}

async function planSchedule(
  { editor, notes }: Pick<Planning, 'editor' | 'notes'>,
  schedule: string,
  { paused, note, reason, followInventory = false, ...rest }: FileSchedule,
  { inventory, freezesOf }: Outlook,
): Promise<ApplyStep[]> {
  const { when, policy, selection } = rest;
  if ('at' in when && Date.parse(when.at) <= Date.now()) {
    notes.push(`schedule ${schedule} is ignored, because its time has passed`);
    return [];
  }
  const present = await definitionOf(editor, schedule);
  if (present?.paused && !paused)
    notes.push(`schedule ${schedule} stays paused until "quorumshift schedule resume ${schedule}"`);
  // A paused schedule keeps its note, which says who has paused it, and why.
  const state = present?.paused
    ? {}
    : { ...(paused && { paused }), ...(note !== undefined && { note }) };
  const given = { schedule, ...rest, followInventory, ...state };
  const { revision, differences, plan } = await previewSchedule(editor, given, inventory);
  notes.push(...(await gateNotes(editor, given, inventory)));
  const isChanged = revision === null || differences.length > 0;
  if (present !== null && !isChanged && !followInventory) {
    const pinned = await pinnedClusters(editor.store, present.snapshot);
    const missed = clusterChanges(pinned, stillSelected(inventory, selection));
    if (missed !== null)
      notes.push(
        `schedule ${schedule} does not follow the inventory, which ${missed}. Set "followInventory", or run "quorumshift schedule update ${schedule}"`,
      );
  }
  if (!isChanged && (await editor.store.schedules.declared(schedule))?.isApplied) return [];
  const run = async (): Promise<void> => {
    if (revision === null) {
      const { policy: _policy, selection: _selection, ...settings } = given;
      const rollouts = rolloutsFor(editor, { inventory, policy, selection });
      const source = { rollouts, selection, isFromFile: false, isApplied: true } as const;
      await createSchedule(editor, { paused: false, note: '', ...settings }, source);
    } else {
      const terms = { expected: [revision], isWhole: true, stored: inventory };
      if (isChanged) await updateSchedule(editor, given, terms);
      await markApplied(editor, schedule);
    }
    await keepCopy(editor, schedule);
  };
  const action = revision === null ? 'create' : isChanged ? 'update' : 'adopt';
  const planned = isChanged && { plan: { ...plan, ...freezesOf(plan.pinnedClusters) } };
  return [
    {
      changes: [{ action, kind: 'schedule', name: schedule, differences, ...planned }],
      line: {
        action: 'schedule.put',
        subject: scheduleId(schedule),
        reason: settingsText({ ...given, reason }),
      },
      run,
    },
  ];
}

/**
 * Asks the queries of the schedule's gates about its first cluster. The daily check asks about all
 * clusters.
 * @throws `rollout.invalid` if the control plane does not define a gate
 */
async function gateNotes(
  { client }: Editor,
  {
    schedule,
    fleet,
    policy,
    selection,
  }: Pick<FileSchedule, 'fleet' | 'policy' | 'selection'> & { readonly schedule: string },
  inventory: DeclaredInventory,
): Promise<string[]> {
  const [first] = policy.gates ? stillSelected(inventory, selection) : [];
  if (first === undefined) return [];
  const members = first.members.map(({ member, host }) => ({ member, host }));
  const subject = { fleet, cluster: first.cluster, members };
  const failed = (await gateFindings(client, { names: policy.gates, subject })).filter(
    ({ ok }) => !ok,
  );
  const textOf = ({ check, measured, remedy }: Finding) => `${check}: ${measured} (${remedy})`;
  const missing = failed.find(({ id }) => id === 'undefined-gate');
  if (missing) throw fail('rollout.invalid', { subject: 'the policy', reason: textOf(missing) });
  return failed.map((one) => `schedule ${schedule} would wait for its ${textOf(one)}`);
}

async function markApplied(editor: Editor, schedule: string): Promise<void> {
  const present = await new ScheduleClient(editor).definition(schedule);
  const basis = trustedBasis(schedule, await basisOf(editor, present));
  await declare(editor, { ...present, ...basis }, { ...basis, isApplied: true });
}

function deletionOf(editor: Editor, name: string): ApplyStep {
  return {
    changes: [{ action: 'delete', kind: 'schedule', name, differences: [] }],
    line: {
      action: 'schedule.delete',
      subject: scheduleId(name),
      reason: 'it is no longer declared',
    },
    run: async () => {
      await new ScheduleClient(editor).delete(name);
      await editor.store.schedules.declare(name, null);
      await keepCopy(editor, name);
    },
  };
}

/**
 * Copies a schedule into the store. If that fails, the store worker makes the copy a little later.
 */
function keepCopy(editor: Editor, schedule: string): Promise<unknown> {
  return copySchedule(editor, schedule).catch(() => {});
}
