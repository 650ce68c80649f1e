/** Whether a server can start on the `vault.db` that a compaction has left at its path (CUT-17). */
import { assert, fail, hasCode, messageOf } from '../../../core/errors.ts';
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import { lockingProcess } from '../../../storage/binding/fences/program-lock.ts';
import { requireVaultDb } from '../../../storage/binding/fences/vault-db-fence.ts';
import { copiesOf, type Migration } from '../../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../../storage/binding/migration/migration-history.ts';
import type { ExternalDatabase } from '../../../storage/external-database.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import type { AgentContext } from '../../agent-context.ts';

export function databaseOf({ families }: AgentContext, migration: Migration): ExternalDatabase {
  const { externalDatabase } = families.familyOf(copiesOf(migration).from.uris);
  assert(externalDatabase !== undefined, 'only a family that can compact the file includes it');
  return externalDatabase;
}

export async function versionOf(files: FileLayer, path: string): Promise<string> {
  const found = await files.stat(path);
  return found === null ? 'missing' : `${found.bytes} bytes at ${found.modifiedNs ?? 0}`;
}

export function findValidationFacts(migration: Migration): StepFacts['validate'] {
  return resultsOf(migration, 'validate')[0]?.info ?? {};
}

/**
 * Whether `admit` or `unfence` has removed the fence of `vault.db`. The file is fenced only once,
 * so the server may have written to it ever since.
 */
export function isUnfenced(migration: Migration): boolean {
  return (['admit', 'unfence'] as const).some((did) =>
    resultsOf(migration, did).some(({ outcome }) => outcome === 'done'),
  );
}

/**
 * Checks that the current `vault.db` is at its path, once it has been unfenced. The server may be
 * running.
 * @throws `vault-db.misplaced`
 */
export async function requireCurrentVaultDb(
  context: AgentContext,
  migration: Migration,
): Promise<void> {
  const path = migration.vaultDb;
  if (path === undefined || !isUnfenced(migration)) return;
  await requireVaultDb(context.files, path);
  const found = await vaultDbDoubt(context, migration);
  if (found !== null) throw fail('vault-db.misplaced', { path, found });
}

/** Reads the whole file, unless the server has it. @throws `vault-db.misplaced` */
export async function requireReadableVaultDb(
  context: AgentContext,
  migration: Migration,
): Promise<void> {
  const { files } = context;
  const path = migration.vaultDb;
  if (path === undefined || (await lockingProcess(files, path)) !== null) return;
  try {
    await databaseOf(context, migration).digest({ files, path }, async () => {});
  } catch (cause) {
    if (!hasCode(cause, 'data.corrupt')) throw cause;
    throw fail('vault-db.misplaced', { path, found: cause.message }, { cause });
  }
}

/**
 * Returns why the file at the path of `vault.db` cannot be trusted. The result is null unless the
 * new file has taken the path, and is no longer there as a readable one.
 */
export async function vaultDbDoubt(
  context: AgentContext,
  migration: Migration,
): Promise<string | null> {
  const { files } = context;
  const path = migration.vaultDb;
  const isReplaced = resultsOf(migration, 'admit').some(({ info }) => info.vaultDb === 'new');
  if (path === undefined || !isReplaced) return null;
  const database = databaseOf(context, migration);
  const { oldVaultDb = '', vaultDbTransaction } = findValidationFacts(migration);
  try {
    await database.requireWhole({ files, path });
    // A lower number proves nothing, because Vault installs a snapshot as a new file.
    const isRetired =
      String(await database.lastTransaction({ files, path })) === vaultDbTransaction &&
      oldVaultDb.startsWith(`${(await files.stat(path))?.bytes} bytes`);
    return isRetired ? 'the retired file is there' : null;
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return messageOf(error);
    throw error;
  }
}
