/**
 * What a migration has read and proven, and what operators have decided, from its recorded results.
 */
import { sideOf, type Loss, type Side } from '../../../core/migration/losses.ts';
import {
  commonFactsOf,
  decisionIn,
  factsOf,
  type StepFacts,
} from '../../../core/migration/step-facts.ts';
import type { Phase } from '../../../core/phases.ts';
import type { StepResult } from '../../../schemas/binding-record.ts';
import { digestVersion, type DigestVersion } from '../../image/digest/digest-tree.ts';
import type { Migration } from './copies.ts';
import { outlineFromJson, type StateOutline } from './state-outline.ts';

export type ResultOf<P extends Phase> = Omit<StepResult, 'info'> & { readonly info: StepFacts[P] };

/** The results of the steps of this phase, oldest first, without decisions made during it. */
export function resultsOf<P extends Phase>({ results }: Migration, phase: P): ResultOf<P>[] {
  return results.flatMap((result) => {
    const info = factsOf(result, phase);
    return info === null ? [] : [{ ...result, info }];
  });
}

/** The losses that operators have accepted, oldest first, including those that have expired. */
export function acceptedLosses(results: readonly StepResult[]): Loss[] {
  return results.flatMap((result) => decisionIn(result)?.accepted ?? []);
}

/** The validation that allowed the first cutover; undefined if there is none. */
export function firstValidation(migration: Migration): ResultOf<'validate'> | undefined {
  const { results } = migration;
  const turn = results.findIndex(({ did }) => did === 'rollback-digest');
  const forward = { ...migration, results: turn < 0 ? results : results.slice(0, turn) };
  return resultsOf(forward, 'validate').find(({ outcome }) => outcome === 'done');
}

/**
 * The state that a step last read from this side and continued with. The target begins with the
 * state that was copied. Null before the first read, and if an earlier release made it.
 */
export function recordedOutline(migration: Migration, side: Side): StateOutline | null {
  const own = migration.results.flatMap((result) => commonFactsOf(result)[`${side}State`] ?? []);
  const json = own.at(-1);
  return json === undefined ? copiedOutline(migration) : outlineFromJson(json);
}

/** The source's state when it was first copied; null as for {@link recordedOutline}. */
export function copiedOutline(migration: Migration): StateOutline | null {
  const [json] = resultsOf(migration, 'copy').flatMap(({ info }) => info.sourceState ?? []);
  return json === undefined ? null : outlineFromJson(json);
}

/**
 * The rule by which the migration's two copies are compared. Earlier releases left unlisted
 * snapshot files out of a copy, and recorded no version with it.
 */
export function digestVersionOf(migration: Migration | null): DigestVersion {
  return (migration && versionsOfCopies(migration).at(-1)) ?? digestVersion;
}

/** For each copy or mirror that the migration has made, oldest first. */
export function versionsOfCopies(migration: Migration): DigestVersion[] {
  return [...resultsOf(migration, 'copy'), ...resultsOf(migration, 'mirror')]
    .filter(({ outcome }) => outcome === 'done')
    .map(({ info }) => (info.digestVersion === undefined ? 1 : digestVersion));
}

/** Whether a cutover has taken effect. One that finds a difference has a result too. */
export function wasCutOver(migration: Migration): boolean {
  return resultsOf(migration, 'swap').some(({ outcome }) => outcome === 'done');
}

/**
 * Whether a node could have started on the target, which includes the case that a rollback came
 * during `admit`.
 */
export function wasAdmitted({ results }: Migration): boolean {
  return results.some(({ did }) => did === 'admit');
}

/**
 * Whether this is the operator's latest decision about its side. A decision applies only to the
 * question that was asked. It expires when the direction changes, a step finds that the plan has to
 * change, or a copy is admitted.
 */
export function hasAccepted({ results }: Migration, loss: Loss): boolean {
  const since = results.slice(results.findLastIndex(endsAcceptance) + 1);
  return acceptedLosses(since).findLast((one) => sideOf(one) === sideOf(loss)) === loss;
}

/** Whether the operator has decided about this side, one way or the other. */
export function hasDecidedOn(migration: Migration, side: Side): boolean {
  return hasAccepted(migration, `${side}-lost`) || hasAccepted(migration, `${side}-behind`);
}

function endsAcceptance(result: StepResult): boolean {
  const { did, outcome } = result;
  const decided = decisionIn(result);
  if (decided !== null) return decided.decision !== 'accept';
  if (did === 'admit') return true;
  return did !== 'soak-validate' && (outcome === 'different' || outcome === 'lost');
}
