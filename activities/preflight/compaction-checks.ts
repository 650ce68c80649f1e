/** What a compaction would free, and whether it includes `vault.db` (CUT-17). */
import { replicaText } from '../../core/ids.ts';
import { futilityText } from '../../core/migration/compaction.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { shownChecks } from '../../core/view/plan-notes.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { resolveExisting } from '../../storage/binding/fences/fence-obstacles.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import { holdsData } from '../../storage/binding/fences/vault-db-fence.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import { ownerProblem } from '../../storage/files/node-file-access.ts';
import { isMountPoint } from '../../storage/os/mount-points.ts';
import type { AgentContext } from '../agent-context.ts';
import type { PreflightAnswer } from '../contract.ts';
import { Obstacle, unchecked, type Check } from './findings.ts';
import { readRunning } from './running-checks.ts';
import { vaultDbSize } from './vault-db-size.ts';

interface FileSpace {
  readonly stored: number;
  /** After a rewrite. */
  readonly used: number;
  /** What later writes soon add to `used`. */
  readonly refilled?: number;
  /** The file could not be measured, so no threshold may spare its member. */
  readonly isUnknown?: boolean;
  /** The processor time that a full read takes. */
  readonly cpuMs?: number;
}

/** The file that this migration includes: the configured one, if it belongs to the source. */
export async function includedVaultDb(
  { config, families, files }: AgentContext,
  { replica, source, policy }: MigrationInput,
): Promise<string | undefined> {
  const named = config.replicas[replicaText(replica)]?.vaultDb;
  const family = families.familyOf(source);
  const beside = family.externalDatabase && family.externalSnapshot?.(source);
  if (policy.compact !== true || named === undefined || beside === undefined) return undefined;
  const isSame = (await resolveExisting(files, named)) === (await resolveExisting(files, beside));
  return isSame ? beside : undefined;
}

/** Adds a finding only for a compaction of a replica that has such a file, or is said to. */
export async function checkVaultDb(
  context: AgentContext,
  { input, isPlan = false }: { readonly input: MigrationInput; readonly isPlan?: boolean },
  check: Check,
): Promise<FileSpace> {
  const { files, families, config } = context;
  const replica = replicaText(input.replica);
  const named = config.replicas[replica]?.vaultDb;
  const beside = families.familyOf(input.source).externalSnapshot?.(input.source);
  const found = beside === undefined ? null : await files.stat(beside);
  let space: FileSpace = { stored: 0, used: 0 };
  if (input.policy.compact !== true || (named === undefined && found === null)) return space;
  const setting = `"vaultDb" of the replica ${replica} in the agent's configuration`;
  await check('vault.db', 'a regular file beside the Raft directory', async () => {
    const stored = found?.allocatedBytes ?? found?.bytes ?? 0;
    if (named === undefined) {
      return {
        warning: `${beside} (${bytesText(stored)}) is left out of the compaction`,
        remedy: `set ${setting} to that path, and restart the agent`,
      };
    }
    space = { stored, used: stored, isUnknown: true };
    const path = await includedVaultDb(context, input);
    const problem = path ? await obstacleAt(context, path) : 'it is not beside the Raft directory';
    const database = families.familyOf(input.source).externalDatabase;
    if (path === undefined || database === undefined || problem !== null) {
      throw new Obstacle(`${named}: ${problem}`, `correct or remove ${setting}`);
    }
    const live = await readRunning(() => vaultDbSize(context, { input, path, database, isPlan }));
    if (live instanceof Error) return unchecked(`its free space: ${live.message}`, 'plan again');
    space = { stored, used: live.liveBytes, refilled: live.refilledBytes, cpuMs: live.cpuMs };
    return `${path} is included${live.isSampled ? ', and its sizes are from a sample' : ''}`;
  });
  return space;
}

async function obstacleAt({ files }: AgentContext, path: string): Promise<string | null> {
  if (!(await holdsData(files, path))) return 'it is missing, empty, a link or a fence';
  if (await isMountPoint(path)) return 'it is a mount point';
  const access = await files.accessOf?.(path);
  return access === undefined ? null : ownerProblem(access);
}

/** @param of.bytes the estimated size of the state, without `vault.db` */
export async function reportCompaction(
  { files, families }: AgentContext,
  of: { readonly input: MigrationInput; readonly bytes: number; readonly vaultDb?: FileSpace },
  check: Check,
): Promise<Pick<PreflightAnswer, 'space'>> {
  const { input, bytes, vaultDb = { stored: 0, used: 0 } } = of;
  const { source, policy } = input;
  let answer: Pick<PreflightAnswer, 'space'> = {};
  await check(shownChecks.compaction, 'nothing', async () => {
    const stored = await allocatedBytes(files, innerPaths(families, source));
    const measure = async (what: 'unusedBytes' | 'refilledBytes') => {
      const read = async () => families.familyOf(source)[what]?.(source, { files });
      // Other checks report a source that cannot be read.
      const found = await readRunning(read).catch(() => null);
      return typeof found === 'number' ? found : null;
    };
    const ofLog = (await measure('unusedBytes')) ?? Math.max(0, stored - bytes);
    const reclaimableBytes = Math.max(0, ofLog + vaultDb.stored - vaultDb.used);
    const usedBytes = stored + vaultDb.stored - reclaimableBytes;
    const refilled = ((await measure('refilledBytes')) ?? 0) + (vaultDb.refilled ?? 0);
    const refilledBytes = Math.min(reclaimableBytes, refilled);
    if (vaultDb.isUnknown !== true)
      answer = { space: { usedBytes, reclaimableBytes, refilledBytes } };
    const what = vaultDb.stored === 0 ? '' : ', with vault.db';
    const when = policy.deleteSource ? '' : ' once the old copy is deleted';
    const futile = answer.space && futilityText(answer.space);
    return `${bytesText(stored + vaultDb.stored)} now${what}: about ${bytesText(usedBytes)} used, ${bytesText(reclaimableBytes)} reclaimable${futile ? `, so ${futile}` : when}`;
  });
  return answer;
}
