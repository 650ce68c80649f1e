/** The plan and the result of `enroll`, for people and scripts. Neither has a file's content. */
import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { isSameText } from '../../remote/concealed-files.ts';
import { checkText } from '../text/check-text.ts';
import { oneLine } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';
import {
  changesMachine,
  isSame,
  postponedIn,
  type MachinePlan,
  type Plan,
  type Postponed,
  type Unreached,
} from './plan.ts';

interface ShownFile {
  readonly path: string;
  readonly action: 'create' | 'update' | 'chown' | 'delete';
}

export interface Result {
  readonly t: 'enroll';
  readonly cluster: string;
  readonly outcome: 'planned' | 'declined' | 'unchanged' | 'enrolled' | 'removed';
  /** False if one of the checks has failed. */
  readonly ok: boolean;
  readonly machines: readonly (Pick<MachinePlan, 'host' | 'members' | 'actions' | 'notes'> & {
    readonly ssh: string;
    readonly user: string;
    readonly files: readonly ShownFile[];
    readonly outdatedHooks?: readonly string[];
  })[];
  /** The members that enter and leave the inventory. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly unreached?: readonly Unreached[];
  /** The machines that need another run. */
  readonly postponed: readonly Postponed[];
  /** The machines that have left the cluster, and lose their keys. */
  readonly revoked?: readonly string[];
  readonly notes: readonly string[];
  readonly checks: readonly HealthCheck[];
  readonly next: string | null;
}

export function resultOf(
  plan: Plan,
  outcome: Result['outcome'],
  {
    checks = [],
    postponed = postponedIn(plan),
  }: Partial<Pick<Result, 'checks' | 'postponed'>> = {},
): Result {
  const { cluster, before, after, notes, next } = plan;
  const machines = plan.machines.map((one) => {
    const { host, link, members, change, actions } = one;
    return {
      host,
      ssh: link.name,
      members,
      user: change.user,
      actions,
      files: filesOf(one),
      notes: one.notes,
      outdatedHooks: one.outdatedHooks ?? [],
    };
  });
  const [added, removed] = [onlyIn(after, before), onlyIn(before, after)];
  return {
    t: 'enroll',
    cluster,
    outcome,
    ok: checks.every(({ ok }) => ok),
    machines,
    added,
    removed,
    unreached: plan.unreached ?? [],
    postponed,
    revoked: (plan.revoked ?? []).map(({ host }) => host),
    notes,
    checks,
    next,
  };
}

export function actionsText({ actions, change, keys, postponed }: MachinePlan): string {
  if (actions.length > 0) return actions.join(', ');
  if (postponed !== undefined) return 'postponed';
  if (changesMachine(change)) return 'update its files';
  return keys.length > 0 ? 'enroll its key' : 'none';
}

export function planText(plan: Plan): string {
  const machines = plan.machines.toSorted((a, b) => a.host.localeCompare(b.host));
  const rows = machines.map((one) =>
    [one.host, one.link.name, one.members.join(', '), one.change.user, actionsText(one)].map(
      oneLine,
    ),
  );
  return [
    textTable([['machine', 'ssh', 'member', 'user', 'change'], ...rows]),
    ...byMachines(machines, (one) => [
      ...filesOf(one)
        .toSorted((a, b) => a.path.localeCompare(b.path))
        .map(({ action, path }) => `${action.padEnd(6)} ${path}`),
      ...one.notes.map((note) => `note:  ${note}`),
    ]),
    ...inventoryText(plan),
    ...plan.notes,
  ].join('\n\n');
}

export function resultText(result: Result): string {
  const { cluster, outcome, checks, next, ok, machines, postponed } = result;
  if (outcome === 'planned' || outcome === 'declined') return 'Nothing was changed.';
  if (checks.length === 0)
    return outcome === 'removed' ? 'Removed.' : 'There is nothing to remove.';
  const passed = checks.filter(({ remedy }) => remedy === '');
  const state = outcome === 'enrolled' ? 'enrolled' : 'enrolled already';
  return [
    `doctor: ${passed.length} of ${checks.length} checks are ok`,
    ...together(checks.filter((one) => !passed.includes(one))).map(checkText),
    '',
    `${cluster} is ${state}${ok ? '' : ', but correct those problems before a rollout'}.`,
    ...postponed.map(
      ({ host, reason }) =>
        `The agent of ${host} was not changed, because ${oneLine(reason)}. Run this command again later.`,
    ),
    ...outdatedHooksText(machines),
    ...(next === null
      ? []
      : [
          'To compact it every week, run this. With --label instead of --clusters, it covers several.',
          `  ${next}`,
        ]),
    ...(next?.endsWith('stop-leader')
      ? [
          'This version cannot transfer its leadership, so writes fail for seconds when its leader stops.',
        ]
      : []),
  ].join('\n');
}

function outdatedHooksText(machines: Result['machines']): string[] {
  const hosts = machines.flatMap(({ host, outdatedHooks = [] }) =>
    outdatedHooks.length > 0 ? host : [],
  );
  if (hosts.length === 0) return [];
  return [
    `The hooks on ${hosts.join(', ')} are still outdated, because a migration is open. Run this command again after it has ended.`,
  ];
}

/** Merges the checks of all machines that have the same result into one check. */
function together(checks: readonly HealthCheck[]): HealthCheck[] {
  return checks.flatMap((one) => {
    const [first, ...more] = checks.filter(
      ({ measured, remedy }) => measured === one.measured && remedy === one.remedy,
    );
    if (first !== one) return [];
    return more.length === 0 ? one : { ...one, check: `${one.check} and ${more.length} more` };
  });
}

function filesOf({ renewed, change }: MachinePlan): ShownFile[] {
  const byPath = new Map([...renewed, ...change.files].map((file) => [file.path, file]));
  return [...byPath.values()].map(({ path, before, text }) => {
    if (text === null) return { path, action: 'delete' };
    if (isSameText(path, before ?? null, text)) return { path, action: 'chown' };
    return { path, action: before === null ? 'create' : 'update' };
  });
}

function onlyIn(cluster: Plan['after'], other: Plan['after']): string[] {
  const names = (cluster?.members ?? []).map(({ member }) => member);
  return names.filter((name) => other?.members.some(({ member }) => member === name) !== true);
}

/** Formats the machines' lines, with one paragraph for all machines that have the same lines. */
function byMachines(
  machines: readonly MachinePlan[],
  linesOf: (machine: MachinePlan) => string[],
): string[] {
  const hosts = new Map<string, string[]>();
  for (const machine of machines) {
    const text = linesOf(machine)
      .map((line) => `\n  ${oneLine(line)}`)
      .join('');
    if (text !== '') hosts.set(text, [...(hosts.get(text) ?? []), machine.host]);
  }
  return [...hosts].map(([text, names]) => `On ${names.join(', ')}:${text}`);
}

function inventoryText({ cluster, before, after }: Plan): string[] {
  if (isSame(before, after)) return [];
  if (after === null) return [`${cluster} leaves the stored inventory.`];
  const labels = Object.entries(after.labels).map((label) => label.join('='));
  const lines = [
    ...(labels.length > 0 ? [`labels ${labels.join(', ')}`] : []),
    ...after.members.map(({ member, host, source }) => `${member} on ${host}: ${source.log}`),
  ];
  const head =
    before === null
      ? `The stored inventory gets ${cluster}:`
      : `In the stored inventory, ${cluster} becomes:`;
  return [[head, ...lines.map(oneLine)].join('\n  ')];
}
