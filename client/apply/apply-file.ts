/**
 * Makes the control plane match a fleet's file (OPS-26). An apply checks everything first. Each
 * step then makes a change that a route can also make, with the same audit lines. An apply stores
 * no progress, because a repeated apply finds the remaining steps by comparing again.
 */
import { auditedChange } from '../../control/audit/audited-change.ts';
import { Coverage } from '../../core/migration/inventory-coverage.ts';
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { fail, messageOf } from '../../core/errors.ts';
import { withFreezes, type Freeze } from '../../core/migration/freezes.ts';
import type { Role } from '../../core/roles.ts';
import { listText } from '../../core/situation/sentences.ts';
import type { Applied, AppliedChange } from '../../schemas/http/apply.ts';
import type { FollowedSchedule } from '../../schemas/http/inventory.ts';
import { freezeWait } from '../freezes/freeze-wait.ts';
import { followInventory, planFollowing } from '../schedules/follow-inventory.ts';
import { planFreezes } from './apply-freezes.ts';
import { planInventory } from './apply-inventory.ts';
import type { ApplyProblem, ApplyStep, FleetFile, Planning } from './apply-plan.ts';
import { planSchedules } from './apply-schedules.ts';

export interface ApplyPlan extends Planning {
  readonly problems: ApplyProblem[];
  readonly steps: readonly ApplyStep[];
  readonly inventory: DeclaredInventory;
  readonly freezes: readonly Freeze[];
}

/**
 * Plans an apply, and changes nothing. The steps may be carried out only if there are no problems.
 */
export async function planApply(
  given: Omit<Planning, 'notes' | 'problems'>,
  file: FleetFile,
): Promise<ApplyPlan> {
  const planning: Planning = { ...given, notes: [], problems: [] };
  const { inventory, steps } = await planInventory(planning, file.inventory);
  const coverage = new Coverage(inventory.clusters);
  const { creations, lifts, declared, open } = await planFreezes(planning, file.freezes, coverage);
  const freezesOf = (clusters: readonly string[]) => {
    const positionsOf = coverage.positionsIn(clusters);
    return withFreezes([...open.values()].filter((one) => positionsOf(one).length > 0));
  };
  const { deletions, puts } = await planSchedules(planning, file.schedules, {
    inventory,
    freezesOf,
  });
  // Freezes are created first and lifted last, so a failure halfway lets no frozen work start.
  // Schedules are deleted after the puts, so a renamed schedule always has its successor.
  return {
    ...planning,
    inventory,
    freezes: declared,
    steps: [...creations, ...steps, ...puts, ...deletions, ...lifts],
  };
}

export async function previewOf(plan: ApplyPlan): Promise<Applied> {
  const followers = await planFollowing(plan.editor, plan.inventory);
  const own = new Set(
    changesOf(plan.steps).flatMap(({ kind, action, name }) =>
      kind === 'schedule' && action !== 'adopt' ? name : [],
    ),
  );
  return resultOf(
    plan,
    followers.filter(({ schedule }) => !own.has(schedule)),
  );
}

/** @param given.isAlone tells whether no other apply has begun @throws `apply.failed` */
export async function carryOut(
  plan: ApplyPlan,
  given: { readonly file: string; readonly role: Role; readonly isAlone: () => Promise<boolean> },
): Promise<Applied> {
  const { editor, steps } = plan;
  const { file, role, isAlone } = given;
  for (const [at, step] of steps.entries()) {
    try {
      if (!(await isAlone())) throw new Error('another apply has begun meanwhile');
      const reason = [`apply ${file}`, step.line.reason].filter(Boolean).join('; ');
      await auditedChange(
        editor.store,
        { ...step.line, by: editor.identity, role, reason },
        step.run,
      );
    } catch (cause) {
      const done = stepsText(steps.slice(0, at)) || 'nothing';
      const failed = stepsText([step]) || step.line.action;
      throw fail('apply.failed', { file, step: failed, reason: messageOf(cause), done }, { cause });
    }
  }
  return resultOf(plan, await followInventory(editor));
}

/** Also waits for the freezes of an earlier apply, whose command may have been interrupted. */
export async function freezingOf(plan: ApplyPlan): Promise<Pick<Applied, 'freezing'>> {
  const { editor, freezes, steps } = plan;
  const isNew = ({ id }: Freeze): boolean =>
    steps.some(({ line }) => line.subject === `freeze/${id}`);
  const wait = await freezeWait(editor, freezes, isNew);
  return wait.waitMs === 0 ? {} : { freezing: { ...wait, ids: freezes.map(({ id }) => id) } };
}

function changesOf(steps: readonly ApplyStep[]): AppliedChange[] {
  return steps.flatMap(({ changes }) => changes);
}

/** The changes of one step are shortened, because an inventory may have thousands. */
function stepsText(steps: readonly ApplyStep[]): string {
  const textOf = ({ action, kind, name }: AppliedChange): string =>
    `${action} ${kind} ${name}`.trim();
  return steps
    .flatMap(({ changes }) => (changes.length ? listText(changes.map(textOf)) : []))
    .join(', ');
}

function resultOf({ steps, notes }: ApplyPlan, followers: readonly FollowedSchedule[]): Applied {
  const followed = followers.flatMap(
    ({ schedule: name, change, overrides }): AppliedChange | [] => {
      const inherited =
        overrides.length === 0 ? '' : `, with the overrides ${overrides.join(', ')}`;
      const text = `it follows the inventory, and so ${change}${inherited}`;
      return change === null
        ? []
        : { action: 'update', kind: 'schedule', name, text, differences: [] };
    },
  );
  const warnings = followers.flatMap(({ schedule, problem }) =>
    problem === null ? [] : `schedule ${schedule} stays outdated: ${problem}`,
  );
  return { changes: [...changesOf(steps), ...followed], notes, warnings };
}
