/**
 * Makes the record name the storage that an operator has repaired by hand (AVAIL-4). An open
 * migration ends as abandoned, under a new lease, so none of its steps has an effect afterwards. No
 * copy is moved or deleted, and no node is stopped or started.
 */
import { fail, hasCode, messageOf } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { sides } from '../../../core/migration/losses.ts';
import type { DecisionFacts } from '../../../core/migration/step-facts.ts';
import { instanceText } from '../../../core/text/instance-text.ts';
import type { BindingRecord, LeftAside, MigrationState } from '../../../schemas/binding-record.ts';
import type { InstanceUris } from '../../contracts.ts';
import { readFence } from '../../files/fence-text.ts';
import { openNamed } from '../../uris/open-checked-family.ts';
import { familiesBetween } from '../fences/in-place.ts';
import type { findHolders } from '../fences/open-files.ts';
import { ownPaths, sameUris } from '../fences/parking.ts';
import { pendingRecovery, rivalInstance } from '../locations/changed-storage.ts';
import { removeMarkers } from '../locations/location-marker.ts';
import { requireNotNewer } from '../record/generation-stamp.ts';
import { namingAlone, requireUnnamed, type WhereRecordsAre } from '../record/named-instances.ts';
import type { RecordChange, RecordStore } from '../record/record-store.ts';
import type { DecisionRequest } from './decisions.ts';
import { isInPlace } from './path-occupant.ts';

export interface Adoption extends DecisionRequest, WhereRecordsAre {
  /** By default, the storage that is at the primary's paths, or a source that the node runs on. */
  readonly storage?: InstanceUris | undefined;
  readonly findHolders: typeof findHolders;
}

/** @throws `replica.cannot-adopt`, `record.missing`, `record.stamp-newer` */
export async function adoptStorage(store: RecordStore, adoption: Adoption): Promise<BindingRecord> {
  const { files, families, stateDir } = adoption;
  const { replica, directory } = store;
  const name = replicaText(replica);
  return store.locked(async ({ record, write }) => {
    if (record === null) {
      throw fail('record.missing', { action: 'adopt', replica: name, path: directory.record });
    }
    const { primary, migration } = record;
    const uris =
      adoption.storage ??
      (await revivedSource(record, adoption)) ??
      (await rivalInstance(adoption, primary.uris)) ??
      primary.uris;
    // Only a storage host creates this lock.
    const isHosted = (await files.stat(directory.lock)) !== null && migration?.mode !== 'stopped';
    const reason = isHosted
      ? 'a storage host serves it, so use the "replica" commands'
      : await whyUnusable(adoption, uris);
    if (reason !== null) throw fail('replica.cannot-adopt', { replica: name, reason });
    await requireNotNewer({ files, families, replica, record, named: [uris] });
    const adopted = await namingAlone(files, stateDir, async () => {
      await requireUnnamed({ ...adoption, uris, except: replica });
      return write(changeOf(record, { ...adoption, uris, at: store.now() }));
    });
    if (migration !== null) {
      const between = familiesBetween(families, migration.input);
      await removeMarkers({ ...adoption, families: between, migration });
    }
    return adopted;
  });
}

/**
 * The source of an open migration, if its fence is gone and the node runs there; else null.
 * @throws `replica.cannot-adopt` if both copies are in use
 */
async function revivedSource(
  record: BindingRecord,
  adoption: Adoption,
): Promise<InstanceUris | null> {
  const { migration, primary, replica } = record;
  if (migration?.mode !== 'stopped' || isInPlace(migration)) return null;
  const { source } = migration.input;
  const isInUse = async (uris: InstanceUris) => {
    const paths = ownPaths(adoption.families, uris);
    return (await adoption.findHolders(paths, { mayNotLook: 'pass-over', inUse: true })).length > 0;
  };
  if (sameUris(source, primary.uris) || !(await isInUse(source))) return null;
  if (!(await isInUse(primary.uris))) return source;
  const reason = 'both its source and its target are in use, so name one with --storage';
  throw fail('replica.cannot-adopt', { replica: replicaText(replica), reason });
}

/** Null if a node could run on it, or does. */
async function whyUnusable(site: WhereRecordsAre, uris: InstanceUris): Promise<string | null> {
  const { files, families } = site;
  const family = families.familyOf(uris);
  for (const path of ownPaths(families, uris).concat(family.externalSnapshot?.(uris) ?? [])) {
    if ((await readFence(files, path)) !== null) return `${path} is a fence`;
  }
  if ((await family.occupied(uris, { files })) === null) return `${instanceText(uris)} is empty`;
  const context = { files, skipsStrayFiles: true };
  try {
    await (await openNamed(families, uris, context)).close();
  } catch (error) {
    if (!hasCode(error, 'instance.locked')) return messageOf(error);
  }
  return pendingRecovery(site, uris);
}

function changeOf(
  record: BindingRecord,
  { uris, by, reason, at }: DecisionRequest & { readonly uris: InstanceUris; readonly at: string },
): RecordChange {
  const { migration } = record;
  const lease = record.lease + 1;
  const token = { lease, step: record.token.step + 1, attempt: 0 };
  const primary = { uris, parkedTag: null };
  const next = { ...record, lease, token, generation: record.generation + 1, primary };
  const audit = { event: 'adopt-storage', by, details: { reason, formerPrimary: record.primary } };
  if (migration === null) return { next, audit };

  const { id, inputDigest, phase: did } = migration;
  const info = { decision: 'adopt', by, reason } satisfies DecisionFacts;
  const last = { step: token.step, did, next: 'ended', outcome: 'done', info } as const;
  const ended = { inputDigest, result: 'abandoned', leftAside: parkedCopies(migration) } as const;
  return {
    next: { ...next, migration: null, lastEnded: { ...ended, id, last, at } },
    audit: { ...audit, details: { ...audit.details, ...ended, endedMigration: id } },
  };
}

function parkedCopies(migration: MigrationState): LeftAside[] {
  const why = 'a copy from before the storage was adopted';
  const parked = sides.flatMap((side): LeftAside[] => {
    const { uris, parkedTag: tag } = migration[side];
    return tag === null ? [] : [{ kind: 'instance', uris, tag, why }];
  });
  return [...migration.leftAside, ...parked];
}
