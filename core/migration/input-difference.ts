/** Names the field in which a repeated start differs from the first one (OPS-17). Pure. */
import { canonicalJson } from '../text/canonical-json.ts';
import { migrationInputText } from './migration-input-text.ts';

interface Members {
  readonly members: readonly { readonly member: string }[];
}

interface Rollout extends Members {
  readonly policy: object;
}

/** Such as `policy.soakSeconds was 3600, and is now 1800`; null if both are equal. */
export function firstDifference(before: unknown, now: unknown, path = ''): string | null {
  const [was, is] = [valueText(before), valueText(now)];
  if (was === is) return null;
  if (!isRecord(before) || !isRecord(now)) return `${path} was ${was}, and is now ${is}`;
  for (const key of new Set([...Object.keys(before), ...Object.keys(now)])) {
    const found = firstDifference(before[key], now[key], path === '' ? key : `${path}.${key}`);
    if (found !== null) return found;
  }
  return null;
}

/** Compares the fields that the input's digest covers. */
export function migrationDifference(before: object, now: object): string | null {
  const meant = (input: object): unknown => JSON.parse(migrationInputText({ ...input }));
  return firstDifference(meant(before), meant(now));
}

/** Null if the rollouts differ at most by members that have joined or left the group. */
export function rolloutDifference(before: Rollout, now: Rollout): string | null {
  const [was, is] = [membersAmong(before, now), membersAmong(now, before)];
  const ofPolicy = firstDifference(before.policy, now.policy, 'policy');
  if (ofPolicy !== null || Object.keys(was).length > 0)
    return ofPolicy ?? firstDifference(was, is, 'members');
  return firstDifference(namesOf(before), namesOf(now), 'members');
}

export function haveSameMembers(one: Members, other: Members): boolean {
  return valueText(namesOf(one)) === valueText(namesOf(other));
}

function namesOf({ members }: Members): string[] {
  return members.map(({ member }) => member).toSorted();
}

function membersAmong({ members }: Rollout, other: Rollout): Record<string, unknown> {
  const names = namesOf(other);
  const common = members.filter(({ member }) => names.includes(member));
  return Object.fromEntries(common.map((spec) => [spec.member, spec]));
}

function valueText(value: unknown): string {
  return value === undefined ? 'not set' : canonicalJson(value);
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
