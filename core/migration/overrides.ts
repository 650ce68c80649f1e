/**
 * The refusals that an operator may override by name, and how workflows carry that to the agents
 * (SITE-1). Pure. Only agents judge a site, so an override changes no replay.
 */

export const overrideNames = [
  'dependent-units',
  'unstartable-units',
  'invalid-config',
  'replaced-executable',
  'missing-file',
  'rendered-config',
  'leaves-cluster',
  'shrunken-group',
  'reverted-setting',
  'low-space',
  'stop-leader',
] as const;

export type Override = (typeof overrideNames)[number];

export interface SiteTerms {
  /** Besides those of the policy. */
  readonly allow: readonly Override[];
  /** An earlier release began the migration, so no check of the site refuses. */
  readonly warnsOnly?: true;
}

/** A message or state. Earlier releases and recoveries have no terms, and then checks only warn. */
export interface WithSiteTerms {
  readonly site?: SiteTerms;
}

/** The terms of whatever this release begins. */
export const strictTerms: SiteTerms = { allow: [] };

export const warningTerms: SiteTerms = { allow: [], warnsOnly: true };

export function allowing(
  { site = warningTerms }: WithSiteTerms,
  more: readonly Override[] = [],
): SiteTerms {
  const all = new Set([...site.allow, ...more]);
  return { ...site, allow: overrideNames.filter((name) => all.has(name)) };
}

export function isAllowed({ allow, warnsOnly }: SiteTerms, name: Override): boolean {
  return warnsOnly === true || allow.includes(name);
}

/** Ends the remedy of a refusal. `migrate`, `start` and each `resume` have the option. */
export function overrideText(name: Override): string {
  return `or accept it with "--allow ${name}" (in a policy, "allow: [${name}]")`;
}
