/** The roles of the API’s callers. Each role includes those before it. */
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
