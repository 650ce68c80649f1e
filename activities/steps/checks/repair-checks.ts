/**
 * Recognises that somebody is repairing a node by hand, or has done so (AVAIL-4). It only looks at
 * names and stamps, so it works whether the node runs or not.
 */
import { fail, type QuorumshiftError } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import { onMachine } from '../../../core/text/advice.ts';
import { printedWord } from '../../../core/text/shell-word.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { isFile, pendingRecovery } from '../../../storage/binding/locations/changed-storage.ts';
import { readMarking, unlessFailing } from '../../../storage/binding/locations/location-marker.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { ownReader } from '../../../storage/os/own-reader.ts';
import type { AgentContext } from '../../agent-context.ts';
import { locationDoubt, stampDoubt, type Inspection } from './copy-findings.ts';

export function changedByHand(
  context: AgentContext,
  { replica, found }: { readonly replica: ReplicaName; readonly found: string },
): QuorumshiftError {
  const adopt = adoptCommand(context, replica);
  return fail('replica.changed-by-hand', { replica: replicaText(replica), found, adopt });
}

/** For a choice between losses, none of which suits storage that was repaired. */
export function adoptionOffer({ context, migration }: Inspection): string {
  return `If you have repaired the node by hand, run ${adoptCommand(context, migration.input.replica)}`;
}

/** For a choice that would give up what the node has written to its restored source. */
export function sourceOffer({ context, migration }: Inspection): string {
  return `To keep the source and delete nothing, run the node on it, and then ${adoptCommand(context, migration.input.replica)}`;
}

function adoptCommand({ config }: AgentContext, replica: ReplicaName): string {
  const command = onMachine(
    `adopt ${replicaText(replica)} --state-dir ${printedWord(config.stateDir)}`,
  );
  return `${command[ownReader()]} on machine ${config.host}`;
}

/** Any sign of a repair of the replica, which should be running on its target; null if none. */
export async function signOfRepair(inspection: Inspection): Promise<string | null> {
  if (inspection.migration.mode === 'live') return null;
  return (
    (await unfinishedRepair(inspection)) ??
    (await replacedTarget(inspection)) ??
    (await revivedSource(inspection))
  );
}

/** A repair that even a requested rollback must wait for; null if there is none. */
export async function unfinishedRepair(inspection: Inspection): Promise<string | null> {
  const { uris } = copiesOf(inspection.migration).to;
  return (await pendingRecovery(inspection, uris)) ?? (await emptiedInUpgrade(inspection));
}

/** An upgrade has no stamp, and no other copy on which its rollback could start the node. */
async function emptiedInUpgrade(inspection: Inspection): Promise<string | null> {
  const { families, migration } = inspection;
  const { uris } = copiesOf(migration).new;
  const log = families.familyOf(uris).programLock?.(uris);
  if (migration.mode !== 'binary' || log === undefined) return null;
  // A file at the directory's path is a fence, behind which a storage host keeps the state.
  for (const path of [log, ...ownPaths(families, uris)]) {
    if (await isFile(inspection, path)) return null;
  }
  if ((await locationDoubt(inspection, 'source')) !== null) return null;
  return (await readMarking(inspection))?.hadState === true ? `${log} was removed` : null;
}

/** Says why the storage at the target's paths is not the copy that was admitted there. */
export async function replacedTarget(inspection: Inspection): Promise<string | null> {
  if (!isAdmitted(inspection)) return null;
  const { files, families, migration } = inspection;
  const { uris } = copiesOf(migration).new;
  const family = families.familyOf(uris);
  return unlessFailing(async () => {
    const isEmpty = (await family.occupied(uris, { files })) === null;
    // That is a missing disk, which CUT-13 covers.
    if (isEmpty && (await locationDoubt(inspection, 'target')) !== null) return null;
    const unstamped = await stampDoubt(inspection, 'target');
    if (unstamped !== null || (await readMarking(inspection))?.hadState !== true) return unstamped;
    const log = family.programLock?.(uris);
    const isGone = log === undefined ? isEmpty : !(await isFile(inspection, log));
    return isGone ? `The files of the target at ${uris.log} were removed` : null;
  });
}

/** Says that a process runs on the source, although the node should be on its target. */
export async function revivedSource(inspection: Inspection): Promise<string | null> {
  const { context, families, migration } = inspection;
  if (!isAdmitted(inspection) || isInPlace(migration)) return null;
  const { uris } = copiesOf(migration).original;
  const paths = ownPaths(families, uris);
  const found = await unlessFailing(() => Promise.all(paths.map((it) => context.files.stat(it))));
  if (found?.some((stat) => stat?.kind === 'directory') !== true) return null;
  const holders = await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true });
  return holders.length === 0 ? null : `A process runs on ${uris.log}, whose fence was removed`;
}

function isAdmitted({ migration }: Inspection): boolean {
  return migration.mode === 'stopped' && copiesOf(migration).new.ref.parkedTag === null;
}
