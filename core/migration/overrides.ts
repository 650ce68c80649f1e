/**
 * The refusals that an operator may override by name, and how workflows carry the overrides to the
 * agents (SITE-1). Pure. Only agents judge a site, so an override changes no replay.
 */
import { defaultSafeguards, type WithSafeguards } from './safeguards.ts';

/** The overrides that last until their migration or rollout ends, and that a policy may contain. */
export const standingNames = [
  'dependent-units',
  'unstartable-units',
  'invalid-config',
  'replaced-executable',
  'missing-file',
  'rendered-config',
  'unavailable-seal',
  'leaves-cluster',
  'shrunken-group',
  'reverted-setting',
  'low-space',
  'stop-leader',
  'trim-source',
  'process-manager',
  'drains-client',
  'unclean-stop',
  'unconfirmed-start',
  'unchecked-group',
  'missing-unit',
  'reboots-machine',
  'stops-dns',
  'unknown-freezes',
] as const;

/**
 * The overrides for a single use. Each applies to one situation that the operator has seen, and is
 * then used up (OPS-10).
 */
const singleUseNames = ['unhealthy-node', 'reverted-machine'] as const;

export const overrideNames = [...standingNames, ...singleUseNames] as const;

export type Override = (typeof overrideNames)[number];

export type StandingOverride = (typeof standingNames)[number];

export function isStanding(name: Override): name is StandingOverride {
  return standingNames.some((standing) => standing === name);
}

/**
 * Returns whether an override must be given explicitly. Nothing implies such an override, and it is
 * signed wherever orders are signed (OPS-10).
 */
export function isExplicit(name: Override): boolean {
  return name === 'trim-source' || !isStanding(name);
}

export interface SiteTerms extends WithSafeguards {
  /** The overrides that apply in addition to those of the policy. */
  readonly allow: readonly Override[];
  /** An earlier release began the migration, so no check of the site refuses. */
  readonly warnsOnly?: true;
  /**
   * Enforces the space budget. Absent if a release without that budget began the migration, in
   * which case the budget only warns (SPACE-4).
   */
  readonly budgetsSpace?: true;
}

/**
 * A message or state that carries the terms for the checks of a site. Earlier releases and
 * recoveries have no terms, and then checks only warn.
 */
export interface WithSiteTerms {
  readonly site?: SiteTerms;
}

/** The terms of every run that this release begins. */
export const strictTerms: SiteTerms = {
  allow: [],
  budgetsSpace: true,
  safeguards: defaultSafeguards,
};

export const warningTerms: SiteTerms = { allow: [], warnsOnly: true };

/** Adds overrides to the terms that are kept. Single-use overrides are dropped. */
export function addOverrides(
  { site = warningTerms }: WithSiteTerms,
  more: readonly Override[] = [],
): SiteTerms {
  const all = new Set([...site.allow, ...more]);
  return { ...site, allow: standingNames.filter((name) => all.has(name)) };
}

/** The terms as a checkpoint has them. */
export function standingTerms(kept: WithSiteTerms): SiteTerms & { allow: StandingOverride[] } {
  const terms = addOverrides(kept);
  return { ...terms, allow: terms.allow.filter(isStanding) };
}

/** The terms of one request, with the named override added if `isGiven`. */
export function addOverrideOnce(kept: WithSiteTerms, name: Override, isGiven: boolean): SiteTerms {
  const terms = addOverrides(kept);
  return isGiven ? { ...terms, allow: [...terms.allow, name] } : terms;
}

export function hasOverride({ site }: WithSiteTerms, name: Override): boolean {
  return site?.allow.includes(name) === true;
}

export function isAllowed({ allow, warnsOnly }: SiteTerms, name: Override): boolean {
  return (warnsOnly === true && !isExplicit(name)) || allow.includes(name);
}

/**
 * The closing words of a refusal's remedy. `migrate`, `start` and each `resume` have the option.
 */
export function overrideText(name: Override): string {
  return `or accept it with "--allow ${name}"`;
}
