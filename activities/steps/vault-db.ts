/**
 * The part of each step that concerns `vault.db`, in a compaction that includes the file (CUT-17).
 * The file has only one current content at any time, so a rollback after the cutover does not
 * change the file.
 */
import { dirname } from 'node:path';

import { fail, hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import {
  fenceVaultDb,
  holdsData,
  requireVaultDb,
  unfenceVaultDb,
  vaultDbNames,
  type VaultDbNames,
} from '../../storage/binding/fences/vault-db-fence.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { provenVaultDbDigest } from '../../storage/binding/migration/earlier-records.ts';
import type { DatabaseDigest, Pace } from '../../storage/external-database.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { Pacer } from '../../storage/image/rate-limit.ts';
import type { Proof } from '../../schemas/proof.ts';
import { fileBytes, stateBytes } from '../preflight/state-size.ts';
import { scratchRoom } from '../space/measure-budget.ts';
import { partOf, underControl, type BulkTotals } from '../step-runner/bulk-work.ts';
import { inspect } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import {
  databaseOf,
  isUnfenced,
  findValidationFacts,
  requireCurrentVaultDb,
  vaultDbDoubt,
  versionOf,
} from './checks/vault-db-checks.ts';
import { keepEarlyRead, takeEarlyRead } from './early-reads.ts';
import { isPartlyRetired } from './finalize.ts';

export function vaultDbOf({ vaultDb, id }: Migration): VaultDbNames | null {
  return vaultDb === undefined ? null : vaultDbNames(vaultDb, id);
}

/** Like {@link vaultDbOf}, but null in a copy back, which does not copy `vault.db`. */
export function vaultDbToCopy(migration: Migration): VaultDbNames | null {
  return migration.direction === 'forward' ? vaultDbOf(migration) : null;
}

/** Makes a wrapper that does `part` before a step's body, if the migration includes the file. */
function before(part: (step: Step, names: VaultDbNames) => Promise<void>) {
  return (body: StepBody): StepBody =>
    async (step) => {
      const names = vaultDbOf(step.guard.migration);
      if (names !== null) await part(step, names);
      return body(step);
    };
}

export const parkVaultDb = before(({ context, guard }, names) => {
  const owner = { replica: replicaText(guard.record.replica), migration: guard.migration.id };
  return guard.effect(() => fenceVaultDb(context.files, names, owner));
});

export function writeNewVaultDb(body: StepBody): StepBody {
  return async (step) => {
    const { migration } = step.guard;
    const names = vaultDbToCopy(migration);
    if (names === null) return body(step);
    const { files } = step.context;
    const bytesTotal =
      (await databaseOf(step.context, migration).sampledBytes?.({ files, path: names.parked })) ??
      (await fileBytes(files, [names.parked]));
    const { ofVaultDb, ofLog } = partsOf(step, { first: bytesTotal, second: await logBytes(step) });
    await copyVaultDb(ofVaultDb, names, { bytesTotal });
    return body(ofLog);
  };
}

async function logBytes({ context: { files, families }, guard }: Step): Promise<number> {
  const { ref } = copiesOf(guard.migration).original;
  const source = await families.open(urisNow(families, ref), 'read-only', { files });
  try {
    return await stateBytes(source);
  } finally {
    await source.close();
  }
}

async function copyVaultDb(
  step: Step,
  { path, parked, staged }: VaultDbNames,
  totals: BulkTotals,
): Promise<void> {
  const { files } = step.context;
  // Unlink the staged file first, so that a stale attempt can only write to the unlinked file.
  const target = await step.guard.effect(async () => {
    await remove(files, staged);
    return files.open(staged, 'create-exclusive', { isPrivate: true });
  });
  try {
    const { migration } = step.guard;
    const hasRoom = await scratchRoom(step.context, { input: migration.input, path: parked });
    const old = { files, path: parked, earlyRead: takeEarlyRead(path) };
    await paced(step, totals, (pace) =>
      databaseOf(step.context, migration).rewrite(old, pace, target, hasRoom),
    );
    keepEarlyRead(path, old.earlyRead);
  } catch (error) {
    // The partial file may have filled the disk, and the rollback needs a little free space.
    await step.guard.effect(() => remove(files, staged));
    throw error;
  } finally {
    await target.close();
  }
  const access = await files.accessOf?.(parked);
  if (access !== undefined) await files.giveAccess?.(staged, access);
  await files.syncDirectory(dirname(staged));
}

export interface ProvenVaultDb {
  readonly proof: NonNullable<Proof['vaultDb']>;
  readonly facts: StepFacts['validate'];
}

/**
 * Splits the progress of `validate` between `vault.db` and the log, and returns a step for each.
 * Each part reads two copies of about the target's size.
 */
export async function validationParts(step: Step): Promise<{ ofVaultDb: Step; ofLog: Step }> {
  const { migration } = step.guard;
  const names = vaultDbToCopy(migration);
  if (names === null) return { ofVaultDb: step, ofLog: step };
  const { files, families } = step.context;
  const first = 2 * (await fileBytes(files, [names.staged]));
  const second =
    2 *
    (await fileBytes(files, ownPaths(families, urisNow(families, copiesOf(migration).new.ref))));
  return partsOf(step, { first, second });
}

/** Gives the two parts of a step their shares of one total, so that its progress never falls. */
function partsOf(step: Step, { first, second }: Readonly<Record<'first' | 'second', number>>) {
  const total = first + second;
  return {
    ofVaultDb: partOf(step, { start: 0, bytes: first, total }),
    ofLog: partOf(step, { start: first, bytes: second, total }),
  };
}

/**
 * Compares the old and the new `vault.db` (EQ-3). Null if there is nothing to prove.
 * @throws `data.corrupt`
 */
export async function proveVaultDb(step: Step): Promise<ProvenVaultDb | null> {
  const names = vaultDbToCopy(step.guard.migration);
  if (names === null) return null;
  const { path, parked, staged } = names;
  const { files } = step.context;
  const facts = {
    oldVaultDb: await versionOf(files, parked),
    newVaultDb: await versionOf(files, staged),
    vaultDbTransaction: String(await transactionOf(step, parked)),
  };
  const digest = await compareFiles(step, names, takeEarlyRead(path));
  if (digest !== null)
    return { proof: { path, ...digest }, facts: { ...facts, vaultDbDigest: digest.digest } };
  throw fail('data.corrupt', { file: staged, offset: 0, reason: `it differs from ${parked}` });
}

/** Returns the digest of both files, or null if they differ. @throws `data.corrupt` */
async function compareFiles(
  step: Step,
  { parked, staged }: VaultDbNames,
  earlyRead?: object,
): Promise<DatabaseDigest | null> {
  const { files } = step.context;
  const bytesTotal = (earlyRead ? 1 : 2) * ((await files.stat(staged))?.bytes ?? 0);
  const database = databaseOf(step.context, step.guard.migration);
  const [copy, old] = [
    { files, path: staged, isCopy: true },
    { files, path: parked, earlyRead },
  ];
  return paced(step, { bytesTotal }, async (pace) => {
    if (database.compare !== undefined) return database.compare(copy, old, pace);
    const ofCopy = await database.digest(copy, pace);
    return ofCopy.digest === (await database.digest(old, pace)).digest ? ofCopy : null;
  });
}

/**
 * Reads both files again before the cutover. `changed` names the file that prevents the cutover.
 */
export async function readVaultDbsAgain(
  step: Step,
): Promise<{ changed?: string; warning?: string }> {
  const names = vaultDbToCopy(step.guard.migration);
  if (names === null) return {};
  const proven = await provenDigest(step);
  // The old file can be read in file order only while it is compared with its copy.
  const ofBoth = await unlessDamaged(compareFiles(step, names));
  if (ofBoth !== null && ofBoth.digest === proven) return {};
  if ((await digestOf(step, names.staged)) !== proven) return { changed: 'the new vault.db' };
  if ((await digestOf(step, names.parked)) === proven) return {};
  if (await hasLaterTransaction(step, names)) return { changed: 'the old vault.db' };
  return {
    warning: 'the old vault.db is damaged, so check its disk. The new one matches the proof',
  };
}

/**
 * Wraps `admit` or `unfence` so that it first moves the old or the new `vault.db` to its path. The
 * log is still fenced, so Vault cannot serve on either file.
 */
export const putVaultDbInPlace = before(async (step, names) => {
  const { context, guard } = step;
  const { files } = context;
  // Vault may have run since the fence was removed. A file under any other name must then have come
  // from a backup.
  if (isUnfenced(guard.migration)) return requireCurrentVaultDb(context, guard.migration);
  const wanted = await choose(step, names);
  await guard.effect(async () => {
    await unfenceVaultDb(files, names, wanted);
    await remove(files, names.staged);
  });
});

/**
 * Wraps `admit` so that its result says whether `vault.db` is the compacted file or the old one.
 */
export function thenNameVaultDb(body: StepBody): StepBody {
  return async (step) => {
    const { context, guard } = step;
    const ending = await body(step);
    const names = vaultDbOf(guard.migration);
    if (names === null || isUnfenced(guard.migration)) return ending;
    // A supervisor may have started the server already, which changes the new file.
    const isNew =
      (await holdsData(context.files, names.retired)) ||
      findValidationFacts(guard.migration).newVaultDb ===
        (await versionOf(context.files, names.path));
    const facts = { vaultDb: isNew ? 'new' : 'old' } satisfies StepFacts['admit'];
    return { ...ending, info: { ...ending.info, ...facts } };
  };
}

/**
 * Chooses whether the old or the new file takes the path. The other one will be deleted, so the
 * chosen one is read first, unless the cutover has checked both and neither has changed since.
 * @throws `vault-db.misplaced` if the old file is damaged, and the new one cannot replace it
 */
async function choose(step: Step, names: VaultDbNames): Promise<'old' | 'new'> {
  const { path, parked, staged } = names;
  const { migration } = step.guard;
  const { files } = step.context;
  const { oldVaultDb, newVaultDb } = findValidationFacts(migration);
  const isCutOver = migration.rollback === null && migration.proof !== null;
  const prefersNew = step.phase === 'admit' && newVaultDb === (await versionOf(files, staged));
  if (isCutOver && prefersNew && oldVaultDb === (await versionOf(files, parked))) return 'new';

  const proven = (await hasLaterTransaction(step, names)) ? undefined : await provenDigest(step);
  if (proven !== undefined) {
    for (const file of prefersNew ? [staged, parked] : [parked, staged])
      if ((await digestOf(step, file)) === proven) return file === staged ? 'new' : 'old';
  } else if (
    (await transactionOf(step, staged)) === 0n ||
    (await digestOf(step, parked)) !== null
  ) {
    // A complete copy without a proof is never used, but it is kept if no other file is readable.
    return 'old';
  }
  if (!(await holdsData(files, parked))) return 'old';
  const copy = (await holdsData(files, staged)) ? `; ${staged} is an unproven copy` : '';
  const found = `${parked} is damaged and must be moved away${copy}`;
  throw fail('vault-db.misplaced', { path, found });
}

/**
 * Whether the old file has had a transaction since the validation. If not, any change of that file
 * is damage.
 */
async function hasLaterTransaction(step: Step, { parked }: VaultDbNames): Promise<boolean> {
  const { vaultDbTransaction = 0 } = findValidationFacts(step.guard.migration);
  return (await transactionOf(step, parked)) > BigInt(vaultDbTransaction);
}

/** The digest of `vault.db` in the proof; undefined if there is no readable proof. */
async function provenDigest(step: Step): Promise<string | undefined> {
  return (await unlessDamaged(provenVaultDbDigest(inspect(step)))) ?? undefined;
}

/** Reads the whole file. Null if it is missing or unreadable. */
async function digestOf(step: Step, path: string): Promise<string | null> {
  const { files } = step.context;
  const database = databaseOf(step.context, step.guard.migration);
  const bytesTotal = (await files.stat(path))?.bytes ?? 0;
  const file = { files, path, isCopy: path === vaultDbOf(step.guard.migration)?.staged };
  const reading = paced(step, { bytesTotal }, (pace) => database.digest(file, pace));
  return (await unlessDamaged(reading))?.digest ?? null;
}

export const ifVaultDbIsThere = before(({ context, guard }, { path }) =>
  isUnfenced(guard.migration)
    ? requireCurrentVaultDb(context, guard.migration)
    : requireVaultDb(context.files, path),
);

/**
 * Deletes the old `vault.db` at the end of a migration, unless the current file is missing or in
 * doubt. Otherwise the old file is kept only with the log that it belongs to.
 */
export async function dropOldVaultDb(step: Step): Promise<void> {
  const { context, guard, phase } = step;
  const names = vaultDbOf(guard.migration);
  const isKept = phase === 'finalize' && !guard.migration.input.policy.deleteSource;
  if (names === null || isKept || !(await holdsData(context.files, names.path))) return;
  if (phase === 'finalize' && (await isPartlyRetired(step))) return;
  if ((await vaultDbDoubt(context, guard.migration)) === null)
    await remove(context.files, names.retired);
}

function paced<Result>(step: Step, totals: BulkTotals, work: (pace: Pace) => Promise<Result>) {
  return underControl(step, totals, ({ rateLimit: limit, signal, onProgress }) => {
    const pacer = new Pacer({ limit, signal });
    let bytesDone = 0;
    return work((bytes) => {
      bytesDone += bytes;
      onProgress?.({ phase: 'snapshot', entriesDone: 0, entriesTotal: 0, bytesDone });
      return pacer.moved(bytes);
    });
  });
}

/** Reads the number of the file's last transaction; 0 if the file is missing or unreadable. */
async function transactionOf(step: Step, path: string): Promise<bigint> {
  const reading = databaseOf(step.context, step.guard.migration).lastTransaction({
    files: step.context.files,
    path,
  });
  return (await unlessDamaged(reading)) ?? 0n;
}

function unlessDamaged<Result>(reading: Promise<Result>): Promise<Result | null> {
  return reading.catch((error: unknown) => {
    if (hasCode(error, 'data.corrupt')) return null;
    throw error;
  });
}

async function remove(files: FileLayer, path: string): Promise<void> {
  if ((await files.stat(path)) !== null) await files.removeFile(path);
  await files.syncDirectory(dirname(path));
}
