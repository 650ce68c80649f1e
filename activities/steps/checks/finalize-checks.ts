/**
 * The preconditions of finalize (CUT-13, CUT-18). The checks refuse a finalize before the record
 * reaches the phase `finalize`, while a rollback is still possible. In a later attempt, a failed
 * check only makes finalize keep the source.
 */
import { fail, hasCode, QuorumshiftError } from '../../../core/errors.ts';
import { contractVersion, replicaText } from '../../../core/ids.ts';
import { hasOverride, type WithSiteTerms } from '../../../core/migration/overrides.ts';
import { describe, lookAt } from '../../../storage/binding/fences/fence-file.ts';
import { urisBehindFences } from '../../../storage/binding/fences/find-fenced-instance.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { requireNoStrays } from '../../../storage/binding/locations/other-files.ts';
import { copiesOf, type Migration } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import { hasAccepted } from '../../../storage/binding/migration/migration-history.ts';
import type { AgentContext } from '../../agent-context.ts';
import { probeTarget } from '../../hooks/probe-target.ts';
import { readMember } from '../../members/read-member.ts';
import { requireSettingKept } from '../../server/site-steps.ts';
import { requireLocation, requireOrAsk } from '../../step-runner/step-locations.ts';
import { requireTargetRoom } from '../live/full-target.ts';
import {
  bothStates,
  inspectionOf,
  isFenced,
  locationDoubt,
  stampDoubt,
  type Inspection,
} from './copy-findings.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { requireGivenUp, undecidedRivals } from './rivals.ts';
import { noteDamage, pastDamage } from './past-damage.ts';
import {
  adoptionOffer,
  changedByHand,
  revivedSource,
  signOfRepair,
  sourceOffer,
} from './repair-checks.ts';
import { survivorDoubt } from './survivor-check.ts';
import { requireCurrentVaultDb, requireReadableVaultDb } from './vault-db-checks.ts';

export interface FinalizeQuestion extends WithSiteTerms {
  readonly signal: AbortSignal;
}

/**
 * The limit of a finding in characters. A failure has at most 4 KiB, and holds the finding three
 * times.
 */
const longestFinding = 500;

/**
 * Makes every check of finalize, and changes nothing but the journal.
 * @returns why the source must be kept, whatever the policy says; null if the target is good
 * @throws as {@link requireFinalizable}; `finalize.target-damaged`, `finalize.node-unhealthy`,
 *   `finalize.damage-unrecorded`, `site.refused`, `vault-db.misplaced`
 */
export async function judgeFinalize(
  context: AgentContext,
  migration: Migration,
  question: FinalizeQuestion,
): Promise<string | null> {
  if (migration.mode === 'binary') return null;
  const inspection = inspectionOf(context, migration);
  await requireFinalizable(context, migration);
  if (migration.phase !== 'finalize') {
    await (migration.mode === 'live' ? requireSourceUnneeded : requireNoRival)(inspection);
    await requireSettingKept(context, migration, question);
    return requireGoodTarget(inspection, question);
  }
  try {
    await requireTarget(inspection);
    return await requireGoodTarget(inspection, question);
  } catch (error) {
    if (!(error instanceof QuorumshiftError) || error.code === 'record.superseded') throw error;
    return error.details['found'] ?? error.message;
  }
}

/** @throws `migration.needs-choice` if finalize would leave writes behind (CUT-26) */
async function requireNoRival(inspection: Inspection): Promise<void> {
  const rivals = await undecidedRivals(inspection, { kept: 'target' });
  const isAdoptable = rivals.some(({ side, tag }) => side === 'source' && tag === null);
  await requireGivenUp(inspection, rivals, isAdoptable ? [sourceOffer(inspection)] : []);
}

/**
 * Checks that a live target can be written, and that the source has no file that would be left.
 * @throws `replica.disk-full`, `instance.stray-file`
 */
async function requireSourceUnneeded(inspection: Inspection): Promise<void> {
  const { context, migration } = inspection;
  await requireTargetRoom(context, migration, 'finalize');
  if ((await locationDoubt(inspection, 'source')) !== null) return;
  const source = await urisBehindFences(context, copiesOf(migration).original.uris);
  if (source !== null) await requireNoStrays(context, source);
}

/**
 * Checks that the target is undamaged and, unless an operator overrides that check, that the node
 * serves.
 * @returns the doubt that an operator has accepted or an earlier check has recorded; else null
 */
async function requireGoodTarget(
  inspection: Inspection,
  question: FinalizeQuestion,
): Promise<string | null> {
  const { context, migration } = inspection;
  const { signal } = question;
  const skipsHealthCheck = hasOverride(question, 'unhealthy-node');
  const failure = skipsHealthCheck ? null : await whyNotServing(inspection, signal);
  const serves = !skipsHealthCheck && failure === null;
  // The storage host reads the primary of a live replica itself.
  const doubt =
    migration.mode === 'live'
      ? null
      : await survivorDoubt(inspection, { side: 'target', serves, signal });
  const { replica } = migration.input;
  const details = (found: string) => ({
    replica: replicaText(replica),
    found: found.slice(0, longestFinding),
  });
  if (doubt?.kind === 'behind' || doubt?.kind === 'unreadable') {
    const isNoted = await noteDamage(inspection, doubt.found.slice(0, longestFinding));
    if (!isNoted) throw fail('finalize.damage-unrecorded', details(doubt.found));
  }
  if (doubt !== null && doubt.kind !== 'behind')
    throw fail('finalize.target-damaged', details(doubt.found));
  if (doubt !== null && !hasAccepted(migration, 'target-behind'))
    throw needsChoice({ replica, found: [doubt.found], choices: ['target-behind'] });
  await requireCurrentVaultDb(context, migration);
  if (!serves) await requireReadableVaultDb(context, migration);
  if (failure !== null) throw fail('finalize.node-unhealthy', details(failure));
  return doubt?.found ?? (await stampDoubt(inspection, 'target')) ?? pastDamage(inspection);
}

/**
 * Why the node does not serve; null if it does. The adapter answers first, because a probe may wait
 * minutes for a node that is down.
 */
async function whyNotServing(
  { context, migration }: Inspection,
  signal: AbortSignal,
): Promise<string | null> {
  const { replica } = migration.input;
  const { absence, isDeleted } = await readMember(context, {
    contractVersion,
    agentId: null,
    replica,
  });
  if (isDeleted) throw fail('replica.deleted', { replica: replicaText(replica) });
  if (absence !== undefined) return absence === 'sealed' ? 'it is sealed' : 'it is down';
  return probeTarget(context, migration, signal).catch((error: unknown) => {
    // One of the soak's probes began at the same moment, so probe again.
    if (hasCode(error, 'hook.still-running')) return probeTarget(context, migration, signal);
    throw error;
  });
}

/**
 * Checks the locations and the stamp.
 * @throws `location.missing`, `fence.unexpected`, `instance.missing`, `migration.needs-choice`,
 *   `replica.changed-by-hand`, `replica.storage-lost`
 */
export async function requireFinalizable(
  context: AgentContext,
  migration: Migration,
): Promise<void> {
  // In binary mode the source is the target. A storage host may own that storage, or may have moved
  // it since.
  if (migration.mode === 'binary') return;
  const inspection = inspectionOf(context, migration);
  // Moving the source aside destroys nothing, so a finalize that has begun may complete without the
  // target. A live replica's source may still be promoted instead, so deleting that source needs
  // the target.
  const { phase, mode, input } = migration;
  const needsTarget = phase !== 'finalize' || (mode === 'live' && input.policy.deleteSource);
  if (needsTarget) await requireTarget(inspection);
  await requireOrAsk(inspection, 'source');
  if (migration.phase === 'finalize') return;
  const isAccepted = hasAccepted(migration, 'target-behind');
  const found = await (isAccepted ? revivedSource : signOfRepair)(inspection);
  if (found !== null) throw changedByHand(context, { replica: migration.input.replica, found });
}

async function requireTarget(inspection: Inspection): Promise<void> {
  const { files, families, migration } = inspection;
  const { uris } = copiesOf(migration).new;
  for (const path of ownPaths(families, uris)) {
    const found = await lookAt(files, path);
    if (found.kind === 'directory') continue;
    await requireLocation(inspection, 'target');
    const actual = `${describe(found)} is at ${path}`;
    throw lossOfLive(migration, actual) ?? fail('fence.unexpected', { path, actual });
  }
  // Once the source has been moved aside, its parked name no longer distinguishes the source from
  // the target.
  if (
    isInPlace(migration) &&
    migration.phase !== 'finalize' &&
    (await isFenced(inspection, 'target'))
  ) {
    const [path = uris.log] = ownPaths(families, uris);
    throw fail('fence.unexpected', { path, actual: 'the directory there is not the target' });
  }
  if ((await families.familyOf(uris).occupied(uris, { files })) === null) {
    await requireLocation(inspection, 'target');
    const actual = 'its directories are empty';
    throw lossOfLive(migration, actual) ?? fail('instance.missing', { instance: uris.log, actual });
  }
  const doubt =
    (await locationDoubt(inspection, 'target')) ?? (await stampDoubt(inspection, 'target'));
  if (doubt === null || hasAccepted(migration, 'target-behind')) return;
  const more =
    migration.mode === 'stopped'
      ? [...(await bothStates(inspection)), adoptionOffer(inspection)]
      : [];
  const { replica } = migration.input;
  throw needsChoice({ replica, found: [doubt, ...more], choices: ['target-behind'] });
}

/**
 * Builds the error for a live migration whose target is lost, while the mirror still has every
 * write. Null in other modes.
 */
function lossOfLive({ mode, input }: Migration, actual: string): Error | null {
  const details = { replica: replicaText(input.replica), instance: input.target.log, actual };
  return mode === 'live' ? fail('replica.storage-lost', details) : null;
}
