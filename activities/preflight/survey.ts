/** What the daily check adds to a preflight. It opens no instance, so it holds no node's lock. */
import { statfs } from 'node:fs/promises';

import type { MigrationInput } from '../../schemas/migration.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import { checkRoots, recordStore, type AgentContext } from '../agent-context.ts';
import type { PreflightAnswer } from '../contract.ts';
import { serverAccessOf } from '../members/adapters/registry.ts';
import type { Usage } from '../messages/migration.ts';
import { checkVaultDb } from './compaction-checks.ts';
import { gatherFindings } from './findings.ts';
import { readRunning } from './running-checks.ts';
import { checkCredentials } from './token-checks.ts';
import { rivalInstance } from '../../storage/binding/locations/changed-storage.ts';

/** @param plan makes the checks of a migration; null if none is planned */
export async function survey(
  context: AgentContext,
  input: MigrationInput,
  plan: (() => Promise<PreflightAnswer>) | null,
): Promise<PreflightAnswer> {
  const record = await recordStore(context, input).read();
  const isMigrating = record?.migration != null;
  const access = serverAccessOf(context.config, input.replica);
  const credentials = access ? await checkCredentials(access, input.replica.cluster) : [];
  const { findings, check } = gatherFindings();
  let measured: Pick<PreflightAnswer, 'usage'> = {};
  await check('storage present', 'files that the agent can read', async () => {
    const known = record?.primary.uris ?? input.source;
    await checkRoots(context, [known]);
    const source = isMigrating ? known : ((await rivalInstance(context, known)) ?? known);
    const usage = await usageOf(context, source);
    // A migration's steps refuse files that another reader has open.
    const unused = isMigrating ? null : await reclaimable(context, { ...input, source });
    measured = { usage: { ...usage, reclaimableBytes: unused } };
    return usage.family;
  });
  const nothing = { findings: [], entries: '0', bytes: 0, mode: 'stopped' } as const;
  const planned = plan === null || isMigrating ? nothing : await plan();
  const all = [...credentials, ...(isMigrating ? [] : findings), ...planned.findings];
  return { ...planned, ...measured, findings: all, isSurveyed: true };
}

async function usageOf(
  { files, families }: AgentContext,
  uris: InstanceUris,
): Promise<Omit<Usage, 'reclaimableBytes'>> {
  const family = families.familyOf(uris);
  const beside = family.externalSnapshot?.(uris);
  const paths = [...innerPaths(families, uris), ...(beside === undefined ? [] : [beside])];
  const bytes = await allocatedBytes(files, paths);
  const places = family.places(uris);
  if (bytes === 0 && !places.some(({ shared }) => shared))
    throw new Error(`nothing is stored at ${uris.log}`);
  const shares = places.map(async ({ path }) => {
    const { blocks, bfree, bavail } = await statfs(path).catch(async () =>
      statfs(await existingParent(files, path)),
    );
    return (blocks - bfree) / Math.max(1, blocks - bfree + bavail);
  });
  const diskPercent = Math.ceil(100 * Math.max(0, ...(await Promise.all(shares))));
  return { family: family.name, bytes, diskPercent };
}

/** Null if the family cannot tell without reading the data. */
async function reclaimable(context: AgentContext, input: MigrationInput): Promise<number | null> {
  const { files, families } = context;
  const read = async () => families.familyOf(input.source).unusedBytes?.(input.source, { files });
  const ofLog = await readRunning(read).catch(() => null);
  const compaction = { ...input, policy: { ...input.policy, compact: true as const } };
  const { stored, used, isUnknown } = await checkVaultDb(
    context,
    { input: compaction, isPlan: true },
    gatherFindings().check,
  );
  if (isUnknown === true || (typeof ofLog !== 'number' && stored === 0)) return null;
  return Math.max(0, Math.round((typeof ofLog === 'number' ? ofLog : 0) + stored - used));
}
