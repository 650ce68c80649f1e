/**
 * Reads the facts that earlier releases have recorded in another form, or only in a proof's file.
 * A fact that was never recorded is null, and each step then assumes the worst.
 */
import { join } from 'node:path';

import { readProof } from '../../equivalence/proof.ts';
import type { MigrationSite } from '../locations/location-marker.ts';
import { replicaDirectory } from '../record/replica-directory.ts';
import type { Migration } from './copies.ts';
import { copiedOutline, firstValidation, resultsOf } from './migration-history.ts';
import type { StateOutline } from './state-outline.ts';

/** The indexes of each copy, if no outline of the copied state was recorded. Otherwise empty. */
export function copiedRanges(
  migration: Migration,
): Pick<StateOutline, 'firstIndex' | 'lastIndex'>[] {
  if (copiedOutline(migration) !== null) return [];
  return resultsOf(migration, 'copy').map(({ info }) => ({
    firstIndex: BigInt(info.firstIndex ?? 1),
    lastIndex: BigInt(info.lastIndex ?? 0),
  }));
}

/** The least state that the first of these ranges and its proof's term stand for. */
export async function leastOutline(site: MigrationSite): Promise<StateOutline | null> {
  const [range] = copiedRanges(site.migration);
  if (range === undefined) return null;
  const proof = await proofOf(site, firstValidation(site.migration)?.info.file).catch(() => null);
  const term = proof && BigInt(proof.cut.term);
  // No entry's term exceeds the current term.
  const lastTerm = term ?? 2n ** 63n;
  return { ...range, lastTerm, snapshotIndex: range.firstIndex - 1n, term: term ?? 0n, vote: null };
}

/** The digest that the first validation found in `vault.db`. @throws `data.corrupt` */
export async function provenVaultDbDigest(site: MigrationSite): Promise<string | null> {
  const { vaultDbDigest, file } = resultsOf(site.migration, 'validate')[0]?.info ?? {};
  return vaultDbDigest ?? (await proofOf(site, file))?.vaultDb?.digest ?? null;
}

async function proofOf(
  { files, stateDir, migration }: MigrationSite,
  file: string | undefined,
): Promise<Awaited<ReturnType<typeof readProof>> | null> {
  if (file === undefined) return null;
  return readProof(files, join(replicaDirectory(stateDir, migration.input.replica).proofs, file));
}
