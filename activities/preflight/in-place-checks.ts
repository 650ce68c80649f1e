/** Preflight of a migration whose source and target name the same directory (CUT-15). */
import { basename, join } from 'node:path';

import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { MigrationMode } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import {
  familiesBetween,
  innerPaths,
  type SharedPaths,
} from '../../storage/binding/fences/in-place.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { isMountPoint } from '../../storage/os/mount-points.ts';
import { namesText } from '../../storage/snapshots/snapshot-listing.ts';
import type { AgentContext } from '../agent-context.ts';
import { namesBeside } from '../steps/checks/uncopied-files.ts';
import { unchecked, type Check } from './findings.ts';
import { readRunning } from './running-checks.ts';

interface InPlace {
  readonly input: MigrationInput;
  readonly mode: MigrationMode;
  readonly shared: SharedPaths;
}

export function checkInPlace(
  context: AgentContext,
  given: InPlace,
  check: Check,
): Promise<boolean> {
  const limit = 'a stopped replica that has its directory to itself';
  return check('in place', limit, async () => {
    const reason = await obstacle(context, given);
    if (reason === null) return `the target is staged beside ${given.shared.paths.join(', ')}`;
    throw fail('migration.not-in-place', { replica: replicaText(given.input.replica), reason });
  });
}

async function obstacle(
  context: AgentContext,
  { input, mode, shared }: InPlace,
): Promise<string | null> {
  const { files, families } = context;
  if (mode === 'live') return 'a storage host serves it, and dual write needs two directories';
  const places = [input.source, input.target].flatMap((it) => families.familyOf(it).places(it));
  const store = places.find((place) => place.shared);
  if (store !== undefined) return `it shares the store ${store.path} with other groups`;
  for (const path of shared.paths) {
    const part = await partElsewhere(files, path);
    if (part !== null) return `${part}, and the target would not be stored there`;
  }
  // What an earlier migration has left there moves aside with the source.
  const own = innerPaths(families, input.source).map((path) => `${basename(path)}.quorumshift-`);
  const names = await namesBeside(
    { files, families: familiesBetween(families, input) },
    input.source,
  );
  const others = names.filter((name) => !own.some((start) => name.startsWith(start)));
  if (others.length === 0) return null;
  return `the whole of ${shared.paths.join(', ')} is replaced, and it also holds ${namesText(others)}`;
}

/**
 * Describes a directory in `directory` that is stored elsewhere. A mount would move aside with the
 * source, and after a reboot it would hide the target's files behind old ones, or behind none.
 */
async function partElsewhere(files: FileLayer, directory: string): Promise<string | null> {
  if ((await files.stat(directory))?.kind !== 'directory') return null;
  for (const name of await files.list(directory)) {
    const path = join(directory, name);
    const kind = (await files.stat(path))?.kind;
    if (kind === 'directory' && (await isMountPoint(path))) return `${path} is a mount point`;
    const real = kind === 'other' ? await files.realPath(path).catch(() => null) : null;
    if (real !== null && (await files.stat(real))?.kind === 'directory') {
      return `${path} is a link to ${real}`;
    }
  }
  return null;
}

/** At least the size of the copy; null if the source's family cannot tell. */
export async function usedBytes(
  { files, families }: AgentContext,
  { source, target }: MigrationInput,
  check?: Check,
): Promise<number | null> {
  const { name } = families.familyOf(target);
  const read = async () => families.familyOf(source).compactedBytes?.(source, { files }, name);
  // Other checks report a source that is missing or damaged.
  const estimate = await readRunning(read).catch(() => null);
  if (!(estimate instanceof Error)) return estimate ?? null;
  await check?.('size of the copy', 'an estimate', async () =>
    unchecked(
      `the size of the copy: ${estimate.message}`,
      'plan again; this plan assumes that nothing is freed',
    ),
  );
  return null;
}
