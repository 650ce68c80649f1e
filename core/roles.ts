/** The roles of the API’s callers. Each role includes those before it. */
import { isName } from './ids.ts';

export const roles = ['view', 'operate', 'approve', 'admin'] as const;
export type Role = (typeof roles)[number];

export type Labels = Readonly<Record<string, string>>;

/** A role, and the clusters for whose changes it holds. Reading is never limited. */
export interface Grant {
  readonly role: Role;
  /** The labels that a cluster must all have; null if the grant is unlimited. */
  readonly labels: Labels | null;
}

export function allows(given: Role, required: Role): boolean {
  return roles.indexOf(given) >= roles.indexOf(required);
}

export function highestRole(grants: readonly Grant[]): Role {
  return roles.findLast((role) => grants.some((grant) => grant.role === role)) ?? 'view';
}

export function hasLabels(present: Labels, wanted: Labels): boolean {
  return Object.entries(wanted).every(
    ([name, value]) => Object.hasOwn(present, name) && present[name] === value,
  );
}

/** The labels of texts such as `team=a,env=prod`, or what is wrong with them. */
export function labelsOf(texts: readonly string[]): Record<string, string> | string {
  const labels = new Map<string, string>();
  for (const text of texts.flatMap((part) => part.split(','))) {
    const split = text.indexOf('=');
    const name = text.slice(0, split);
    if (split < 0 || !isName(name) || labels.has(name))
      return `"${text}" is not a label selector: use <name>=<value>, and each name once`;
    labels.set(name, text.slice(split + 1));
  }
  return Object.fromEntries(labels);
}

/** `team=a,env=prod`, as `--label` takes it. */
export function labelsText(labels: Labels): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(',');
}

/** `approve for team=a`, or only the role if the grant is unlimited. */
export function grantText({ role, labels }: Grant): string {
  return labels === null ? role : `${role} for ${labelsText(labels)}`;
}
