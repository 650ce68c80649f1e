/** Checks the tree of the source's snapshot (FAM-9), also while a process has the source open. */
import { assert, QuorumshiftError } from '../../core/errors.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { urisBehindFences } from '../../storage/binding/fences/find-fenced-instance.ts';
import { snapshotLeftBehind } from '../../storage/binding/locations/external-snapshot.ts';
import type { SnapshotSurvey } from '../../storage/contracts.ts';
import {
  hasListing,
  namesText,
  pathsThatAre,
  requireSupported,
} from '../../storage/snapshots/snapshot-listing.ts';
import type { AgentContext } from '../agent-context.ts';
import { Obstacle, type Check, type Warning } from './findings.ts';
import { requireFilesFit } from './state-checks.ts';

/** Adds a finding only for a snapshot that is not just a fixed set of listed files. */
export async function checkSnapshotTree(
  context: AgentContext,
  { source, target }: MigrationInput,
  check: Check,
): Promise<void> {
  const survey = async () => {
    const uris = await urisBehindFences(context, source);
    return uris && context.families.familyOf(uris).surveySnapshot?.(uris, context);
  };
  const surveyed = survey();
  const isRemarkable = await surveyed.then(
    (tree) =>
      tree && (hasListing(tree.files) || [...tree.unsupported, ...tree.changing].length > 0),
    // Other checks report a source that cannot be read at all.
    (error: unknown) => error instanceof QuorumshiftError && error.code.startsWith('snapshot.'),
  );
  if (!isRemarkable) return;
  await check('snapshot tree', 'regular files and directories with UTF-8 names', async () => {
    const tree = await surveyed;
    assert(tree !== null && tree !== undefined, 'a remarkable snapshot exists');
    requireSupported(tree);
    requireFilesFit(context.families.familyOf(target), tree.files);
    return describe(tree);
  });
}

/** Adds a finding only if the program would look for its snapshot at another path. */
export async function checkExternalSnapshot(
  context: AgentContext,
  input: MigrationInput,
  check: Check,
): Promise<void> {
  // Other checks report a path that cannot be reached.
  const left = await snapshotLeftBehind(context, input).catch(() => null);
  if (left === null) return;
  await check('external snapshot', 'the same file beside the target', async () => {
    if (left.isMissing) throw new Obstacle(left.reason, left.remedy);
    return { warning: left.reason, remedy: left.remedy };
  });
}

function describe({ files, changing }: SnapshotSurvey): string | Warning {
  const [absent, unlisted] = [pathsThatAre('absent', files), pathsThatAre('unlisted', files)];
  if (absent.length > 0) {
    return {
      warning: `the snapshot lists files that are not on disk (${namesText(absent).slice(0, 400)})`,
      remedy: 'if they were lost, take a new snapshot first; otherwise the target lists them too',
    };
  }
  const parts = [
    unlisted.length > 0 && `unlisted files are carried too (${namesText(unlisted)})`,
    changing.length > 0 &&
      `the service still writes ${namesText(changing)}, so a live migration first copies the snapshot in place`,
  ];
  return parts.filter(Boolean).join('; ').slice(0, 500);
}
