/**
 * braft keeps its metadata and its snapshots in directories of their own, which an operator can
 * move without the log. Decides whether such a directory holds the current state (CUT-14).
 */
import { relative } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import { messageOf } from '../../core/errors.ts';
import type { AllowedRoots } from '../../storage/binding/locations/allowed-roots.ts';
import { hasFiles, realLocation } from '../../storage/binding/locations/missing-storage.ts';
import { outlineOf, regression } from '../../storage/binding/migration/state-outline.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { latestTree } from '../../storage/snapshots/snapshot-listing.ts';
import { cutOf, missingEntries } from '../../storage/state-judge.ts';

type Where = Pick<AllowedRoots, 'files' | 'families'>;
type Part = 'meta' | 'snapshot';

export interface Move {
  readonly from: InstanceUris;
  readonly to: InstanceUris;
}

/** The parts that are elsewhere, however the URIs are spelled. None if a side is one directory. */
export async function movedParts(where: Where, { from, to }: Move): Promise<Part[]> {
  if ([from, to].some((uris) => pathsOf(where, uris, 'log').length === 0)) return [];
  const moved: Part[] = [];
  for (const part of ['meta', 'snapshot'] as const) {
    if (from[part] === to[part]) continue;
    const real = (uris: InstanceUris) =>
      Promise.all(pathsOf(where, uris, part).map((path) => realLocation(where.files, path)));
    if (!isDeepStrictEqual(await real(from), await real(to))) moved.push(part);
  }
  return moved;
}

/** Describes what a node would lack at the new directories; null if nothing. */
export async function whyNotCurrent(where: Where, move: Move): Promise<string | null> {
  for (const part of await movedParts(where, move)) {
    const loss = await lossOf(where, move, part).catch(messageOf);
    if (loss === null) continue;
    const hint = part === 'meta' ? mergedVoteHint(where, move) : '';
    return `the new ${part} URI does not hold the current state (${loss})${hint}`;
  }
  return null;
}

/** The operator has never named this directory, because the braft plug-in derives it. */
function mergedVoteHint(where: Where, { from, to }: Move): string {
  if (to.meta !== `${to.log}.raft_meta`) return '';
  const [source, target] = [from, to].map((uris) => pathsOf(where, uris, 'meta')[0]);
  return `. With local-merged, the plug-in also keeps the vote beside the log, so move ${source} to ${target}`;
}

async function lossOf(where: Where, { from, to }: Move, part: Part): Promise<string | null> {
  const isLeft = await holdsFiles(where, from, part);
  const [path] = pathsOf(where, to, part);
  const cameWithLog = !isLeft && keepsLayout(where, { from, to }, part);
  // Such a directory is not judged, because a Raft library may keep its content elsewhere.
  if (cameWithLog && path !== undefined && (await where.files.stat(path)) !== null) return null;
  const now = await look(where, to);
  if (isLeft) {
    const before = await look(where, { ...from, ...to, [part]: from[part] });
    const [index, was] = [now.outline.snapshotIndex, before.outline.snapshotIndex];
    if (index < was) return `it lacks the snapshot at index ${was}`;
    if (index === was && !isDeepStrictEqual(now.tree, before.tree)) {
      return 'the files of its snapshot differ';
    }
    const lost = regression(now.outline, before.outline);
    if (lost !== null) return lost;
  }
  if (part === 'snapshot') return now.gap;
  const { term, lastTerm, lastIndex } = now.outline;
  // A program may create the directory only with its first vote.
  const isRequired = lastIndex > 0n && !cameWithLog;
  if (isRequired && !(await holdsFiles(where, to, part))) return 'it is missing or empty';
  return term < lastTerm ? `its term is ${term}, but the log has term ${lastTerm}` : null;
}

function keepsLayout(where: Where, { from, to }: Move, part: Part): boolean {
  const fromLog = (uris: InstanceUris) =>
    pathsOf(where, uris, part).map((one) => relative(pathsOf(where, uris, 'log')[0] ?? '', one));
  return isDeepStrictEqual(fromLog(from), fromLog(to));
}

async function look({ files, families }: Where, uris: InstanceUris) {
  const instance = await families.open(uris, 'read-only', { files, readsAll: true });
  try {
    const tree = (await latestTree(instance))?.files.map(({ path, bytes }) => [path, bytes]);
    const gap = missingEntries(cutOf(instance.state()))?.[0] ?? null;
    return { outline: await outlineOf(instance), tree, gap };
  } finally {
    await instance.close();
  }
}

async function holdsFiles(where: Where, uris: InstanceUris, part: Part): Promise<boolean> {
  const found = pathsOf(where, uris, part).map((path) => hasFiles(where.files, path));
  return (await Promise.all(found)).includes(true);
}

function pathsOf({ families }: Where, uris: InstanceUris, part: Part | 'log'): string[] {
  const places = families.familyOf(uris).places(uris);
  return places.filter(({ role }) => role === part).map(({ path }) => path);
}
