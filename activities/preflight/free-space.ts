/** Preflight: checks the free bytes and inodes on the target's file systems. */
import { statfs } from 'node:fs/promises';

import { messageOf } from '../../core/errors.ts';
import {
  addOverrides,
  isAllowed,
  overrideText,
  strictTerms,
  type WithSiteTerms,
} from '../../core/migration/overrides.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import { unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import type { AgentContext } from '../agent-context.ts';
import { checkBudget } from '../space/check-budget.ts';
import { needsBudget, reserveOf } from '../space/measure-budget.ts';
import { boltFiles, targetDisk } from '../space/source-files.ts';
import { includedVaultDb } from './compaction-checks.ts';
import { Obstacle, type Check } from './findings.ts';
import { fileCount } from './state-size.ts';

/** For the directories, fences, stamps, temporary files and engine files of any target. */
export const spareInodes = 32;

/** No family splits a log into smaller files than braft's segments. */
const bytesPerLogFile = 8 * 1024 * 1024;

interface Needed extends WithSiteTerms {
  readonly input: MigrationInput;
  /** The size of the state, with `vault.db`. */
  readonly bytes: number;
  /** Set for a stopped migration, whose whole course is budgeted (SPACE-4). */
  readonly vaultDbBytes?: number;
  readonly check: Check;
}

export async function checkSpace(
  context: AgentContext,
  { input, bytes, vaultDbBytes, check, site = strictTerms }: Needed,
): Promise<void> {
  const { files, families } = context;
  const parents = () =>
    Promise.all(ownPaths(families, input.target).map((path) => existingParent(files, path)));
  const terms = addOverrides({ site }, input.policy.allow);
  const reserveBytes = reserveOf(context, input);
  const disk = await unlessFailing(() => targetDisk(context, input));
  if (vaultDbBytes !== undefined && needsBudget(disk, bytes, reserveBytes)) {
    const { source } = input;
    const paths = await boltFiles(context, source, [await includedVaultDb(context, input)]);
    const sizes = { stateBytes: bytes - vaultDbBytes, vaultDbBytes };
    await checkBudget(context, { input, disk, source, paths, terms, ...sizes }, check);
  } else {
    const needed = bytes + reserveBytes;
    await check('free space', `at least ${bytesText(needed)}`, async () =>
      requireFreeBytes(await parents(), needed).catch((error: unknown) => {
        if (error instanceof Error && 'errno' in error) throw error;
        const found = `${messageOf(error)} is free, and ${bytesText(needed)} is needed`;
        if (isAllowed(terms, 'low-space')) return { warning: found, remedy: 'free some space' };
        throw new Obstacle(messageOf(error), `free some space, ${overrideText('low-space')}`);
      }),
    );
  }
  await check('free inodes', 'one for each file of the copy', async () => {
    // Every family stores each file of a snapshot as a file.
    const copied = await fileCount(files, ownPaths(families, input.source));
    const inodes = copied + Math.ceil(bytes / bytesPerLogFile) + spareInodes;
    return requireFreeInodes(await parents(), inodes);
  });
}

/**
 * Checks that each directory's file system has `needed` bytes free.
 * @returns a description of the free space on the fullest of the directories' file systems
 */
export async function requireFreeBytes(paths: readonly string[], needed: number): Promise<string> {
  const found = await Promise.all(paths.map((path) => statfs(path)));
  const free = Math.min(...found.map(({ bavail, bsize }) => bavail * bsize));
  if (free < needed) throw new Error(bytesText(free));
  return bytesText(free);
}

/**
 * Checks and describes the free inodes, as {@link requireFreeBytes} does for bytes. A file system
 * without a limit, such as btrfs, reports a total of 0, and passes.
 */
export async function requireFreeInodes(paths: readonly string[], needed: number): Promise<string> {
  const found = await Promise.all(paths.map((path) => statfs(path)));
  const free = Math.min(...found.map(({ files, ffree }) => (files === 0 ? Infinity : ffree)));
  if (free < needed) throw new Error(`${free} inodes are free, and about ${needed} are needed`);
  return free === Infinity ? 'no limit' : `${free} inodes`;
}
