/** Preflight: checks the free bytes and inodes on the target's file systems. */
import { statfs } from 'node:fs/promises';

import { messageOf } from '../../core/errors.ts';
import {
  allowing,
  isAllowed,
  overrideText,
  strictTerms,
  type WithSiteTerms,
} from '../../core/migration/overrides.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import type { AgentContext } from '../agent-context.ts';
import { Obstacle, type Check } from './findings.ts';
import { fileCount } from './state-size.ts';

/** For the directories, fences, stamps, temporary files and engine files of any target. */
export const spareInodes = 32;

/** No family splits a log into smaller files than braft's segments. */
const bytesPerLogFile = 8 * 1024 * 1024;

/**
 * A compaction is the way out of a full disk, so it may use the reserve except for this. bbolt
 * grows a file by 16 MiB, Vault has two, and a log of another family may add a 64 MiB segment.
 */
function roomToRestart({ name }: { readonly name: string }): number {
  return (name === 'boltdb' ? 32 : 96) * 1024 * 1024;
}

/** @param options.bytes the size of the state */
export async function checkSpace(
  { files, families, config }: AgentContext,
  {
    input,
    bytes,
    check,
    site = strictTerms,
  }: { input: MigrationInput; bytes: number; check: Check } & WithSiteTerms,
): Promise<void> {
  const parents = () =>
    Promise.all(ownPaths(families, input.target).map((path) => existingParent(files, path)));
  const reserve = input.policy.compact ? roomToRestart(families.familyOf(input.target)) : Infinity;
  const needed = bytes + Math.min(config.reserveBytes, reserve);
  await check('free space', `at least ${bytesText(needed)}`, async () =>
    requireFreeBytes(await parents(), needed).catch((error: unknown) => {
      if (error instanceof Error && 'errno' in error) throw error;
      const found = `${messageOf(error)} is free, and ${bytesText(needed)} is needed`;
      if (isAllowed(allowing({ site }, input.policy.allow), 'low-space'))
        return { warning: found, remedy: 'free some space' };
      throw new Obstacle(messageOf(error), `free some space, ${overrideText('low-space')}`);
    }),
  );
  await check('free inodes', 'one for each file of the copy', async () => {
    // Every family stores each file of a snapshot as a file.
    const copied = await fileCount(files, ownPaths(families, input.source));
    const inodes = copied + Math.ceil(bytes / bytesPerLogFile) + spareInodes;
    return requireFreeInodes(await parents(), inodes);
  });
}

/** @returns a description of the free space on the fullest of the directories' file systems */
export async function requireFreeBytes(paths: readonly string[], needed: number): Promise<string> {
  const found = await Promise.all(paths.map((path) => statfs(path)));
  const free = Math.min(...found.map(({ bavail, bsize }) => bavail * bsize));
  if (free < needed) throw new Error(bytesText(free));
  return bytesText(free);
}

/** As {@link requireFreeBytes}. A file system without a limit, such as btrfs, reports 0 in all. */
export async function requireFreeInodes(paths: readonly string[], needed: number): Promise<string> {
  const found = await Promise.all(paths.map((path) => statfs(path)));
  const free = Math.min(...found.map(({ files, ffree }) => (files === 0 ? Infinity : ffree)));
  if (free < needed) throw new Error(`${free} inodes are free, and about ${needed} are needed`);
  return free === Infinity ? 'no limit' : `${free} inodes`;
}
