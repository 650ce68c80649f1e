/**
 * Finds what would stop a rollback halfway, while the node still runs (AVAIL-3). It runs before the
 * record says that the migration rolls back, and again before the stop, which may be days later.
 */
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { warningTerms } from '../../core/migration/overrides.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../storage/binding/migration/migration-history.ts';
import { isLocked } from '../members/absence.ts';
import { locationDoubt, type Inspection } from '../steps/checks/copy-findings.ts';
import { replacedTarget } from '../steps/checks/repair-checks.ts';
import { requireCurrentVaultDb } from '../steps/checks/vault-db-checks.ts';
import { gatherFindings, type Check } from './findings.ts';
import { requireFreeBytes } from './free-space.ts';
import { checkHooks, hooksOfMode, runHookChecks } from './hook-checks.ts';
import { judge } from './site-checks.ts';
import { fileBytes } from './state-size.ts';

/**
 * Checks that a rollback can finish. Lost disks and replaced storage are left to the steps, which
 * offer choices.
 * @throws `rollback.refused`
 */
export async function requireWayBack(inspection: Inspection): Promise<void> {
  const { context, migration } = inspection;
  const { input, mode } = migration;
  const { findings, check } = gatherFindings();
  await checkHooks(context, { replica: input.replica, mode }, check);
  await runHookChecks(context, { ...input, direction: 'back', hooks: hooksOfMode[mode] }, check);
  if (mode !== 'live') await checkSameMember(inspection, check);
  if (mode === 'stopped' && (await areBothThere(inspection))) {
    await checkStrayFiles(inspection, check);
    await checkRoom(inspection, check);
    await check('vault.db', 'the current file at its path', async () => {
      await requireCurrentVaultDb(context, migration);
      return 'as required';
    });
  }
  const failed = findings.filter(({ ok }) => !ok);
  if (failed.length === 0) return;
  const summary = failed.map(({ measured, remedy }) => `${measured} (${remedy})`).join('; ');
  const replica = replicaText(input.replica);
  throw fail('rollback.refused', { replica, summary: summary.slice(0, 900) });
}

/**
 * Checks that the server would come back as the same member, before a rollback stops it on the new
 * copy (SITE-17).
 */
async function checkSameMember({ context, migration }: Inspection, check: Check): Promise<void> {
  const { replica, source, target } = migration.input;
  const { uris } = copiesOf(migration).new;
  if (context.sites === undefined || !(await unlessFailing(() => isLocked(context, uris)))) return;
  const site = await context.sites.find({ replica, uris }).catch(() => null);
  if (site?.sameMember) await judge([site.sameMember([source, target])], warningTerms, check);
}

async function areBothThere(inspection: Inspection): Promise<boolean> {
  const doubt =
    (await locationDoubt(inspection, 'source')) ??
    (await locationDoubt(inspection, 'target')) ??
    (await replacedTarget(inspection));
  return doubt === null;
}

async function checkStrayFiles(
  { files, families, migration }: Inspection,
  check: Check,
): Promise<void> {
  const copies = copiesOf(migration);
  for (const { ref } of [copies.new, copies.original]) {
    const uris = urisNow(families, ref);
    await check('no stray files', 'only files that a copy carries', async () => {
      await families
        .familyOf(uris)
        .peek?.(uris, { files })
        .catch((error: unknown) => {
          // Only a stray file refuses the rollback, because a rollback is the remedy for any other
          // damage.
          if (hasCode(error, 'instance.stray-file')) throw error;
        });
      return 'none';
    });
  }
}

/**
 * Checks that there is room to copy the target back. That copy is needed if the node has written to
 * the target, as every node that has soaked has.
 */
async function checkRoom({ files, families, migration }: Inspection, check: Check): Promise<void> {
  if (resultsOf(migration, 'probe').length === 0) return;
  const {
    original,
    new: { uris },
  } = copiesOf(migration);
  const compacted = await families
    .familyOf(uris)
    .compactedBytes?.(uris, { files }, families.familyOf(original.uris).name)
    .catch(() => null);
  const bytes =
    compacted ?? (await unlessFailing(() => fileBytes(files, ownPaths(families, uris))));
  if (bytes === null) return;
  const paths = ownPaths(families, original.uris);
  await check('room to copy back', bytesText(bytes), async () => {
    const parents = await Promise.all(paths.map((path) => existingParent(files, path)));
    return requireFreeBytes(parents, bytes).catch((cause: unknown) => {
      // The rollback may be the way off a failing disk, so an I/O error does not refuse it. Only a
      // measured lack of space does.
      if (cause instanceof Error && 'errno' in cause) return 'unknown';
      const needs = `the copy back needs ${bytesText(bytes)} in ${parents[0] ?? ''}`;
      throw new Error(`${needs}, which has ${messageOf(cause)}`, { cause });
    });
  });
}
