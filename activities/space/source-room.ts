/**
 * Checks the disks that a migration leaves (SPACE-8). It writes markers, fences and stamps beside
 * the source, and a live node keeps writing there until finalize.
 */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';

import {
  addOverrides,
  isAllowed,
  overrideText,
  strictTerms,
  type WithSiteTerms,
} from '../../core/migration/overrides.ts';
import type { MigrationMode } from '../../core/phases.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import { unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import { readHolder } from '../../storage/binding/record/holder-file.ts';
import { recordStore, type AgentContext } from '../agent-context.ts';
import { Obstacle, type Check } from '../preflight/findings.ts';
import { fileBytes } from '../preflight/state-size.ts';
import { targetDisk } from './source-files.ts';

const mib = 1024 * 1024;

/** For the small files of a migration. No override applies below this. */
const leastBytes = 2 * mib;

/** One segment of braft's log. */
const logBytes = 8 * mib;

/** The most that ext4 keeps even from root. */
const internalBytes = 16 * mib;

interface Move {
  readonly input: MigrationInput;
  readonly mode: MigrationMode;
}

export interface Shortage {
  /** Names the disk, and how much to free. */
  readonly text: string;
  /** Whether the migration's own files fit. */
  readonly mayFit: boolean;
}

/** Adds a finding if such a disk lacks room. @returns whether the migration may begin */
export async function checkSourceRoom(
  context: AgentContext,
  { site = strictTerms, ...move }: Move & WithSiteTerms,
  check: Check,
): Promise<boolean> {
  const shortage = await unlessFailing(() => sourceShortage(context, move));
  if (shortage === null) return true;
  const { text, mayFit } = shortage;
  const remedy = 'grow the disk, or delete files that are not the node’s storage';
  return check('room to leave', 'enough for markers, fences and the node’s writes', async () => {
    if (!mayFit) throw new Obstacle(text, remedy);
    if (isAllowed(addOverrides({ site }, move.input.policy.allow), 'low-space'))
      return { warning: text, remedy };
    throw new Obstacle(text, `${remedy}, ${overrideText('low-space')}`);
  });
}

/**
 * Describes the disk of the source or the state directory that lacks room most urgently. Returns
 * null if none does, or if the target is on the source's disk, which the target's checks cover.
 */
export async function sourceShortage(context: AgentContext, move: Move): Promise<Shortage | null> {
  if ((await targetDisk(context, move.input))?.hasSource === true) return null;
  const shortages: (Shortage & { readonly lacking: number })[] = [];
  for (const [path, needed] of await neededBytes(context, move)) {
    const room = await roomAt(context, path);
    const lacking = needed - room;
    if (lacking <= 0) continue;
    const text = `the disk of ${path} has ${bytesText(Math.max(0, room))} free, so free at least ${Math.ceil(lacking / mib)} MiB there`;
    shortages.push({ text, mayFit: room >= leastBytes, lacking });
  }
  shortages.sort((a, b) => b.lacking - a.lacking);
  return shortages.find(({ mayFit }) => !mayFit) ?? shortages[0] ?? null;
}

/**
 * Returns how many bytes the directory's owner can write. The number is negative if freed blocks
 * first refill a reserve.
 */
async function roomAt({ files }: AgentContext, path: string): Promise<number> {
  if (files.diskSpace === undefined) return Infinity;
  const { freeBytes, unusedBytes, reserve } = await files.diskSpace(path);
  if (reserve !== undefined) return -reserve.owedBytes;
  if (unusedBytes === freeBytes || (await stat(path)).uid !== 0) return freeBytes;
  const forRoot = unusedBytes - internalBytes;
  return freeBytes === 0 ? forRoot : Math.max(freeBytes, forRoot);
}

/** The free space that each directory needs. */
async function neededBytes(
  context: AgentContext,
  { input, mode }: Move,
): Promise<[string, number][]> {
  const { files, families, config } = context;
  const isLive = mode === 'live';
  const { holder } = recordStore(context, input).directory;
  const handsOver = isLive && (await readHolder(files, holder))?.by === 'process';
  const needs: [string, number][] = isLive ? [[config.stateDir, leastBytes]] : [];
  for (const { role, path, shared } of families.familyOf(input.source).places(input.source)) {
    if (shared) continue;
    const snapshots = role === 'snapshot' ? path : join(path, 'snapshots');
    // After the handover, the next snapshot goes to the process's cache and to the source.
    const twice = handsOver ? 2 * (await fileBytes(files, [snapshots])) : 0;
    needs.push([await existingParent(files, path), leastBytes + (isLive ? logBytes : 0) + twice]);
  }
  return needs;
}
