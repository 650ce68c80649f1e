/**
 * Ownership of a replica. A workflow that takes or adopts the replica raises the `lease` in the
 * record, durably. It is the first part of the fencing token and never expires. An owner with an
 * older lease is `superseded` from then on and changes nothing (I13). `step-guard.ts` defines what
 * the owner may do.
 */
import { assert, fail, type QuorumshiftError } from '../../../core/errors.ts';
import { contractVersion, inPlaceContractVersion, replicaText } from '../../../core/ids.ts';
import { migrationDifference } from '../../../core/migration/input-difference.ts';
import { hasOverride, type WithSiteTerms } from '../../../core/migration/overrides.ts';
import { firstPhase, type MigrationMode } from '../../../core/phases.ts';
import type { BindingRecord, MigrationState } from '../../../schemas/binding-record.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { isSameInstance } from '../fences/parking.ts';
import { firstRecord } from '../record/first-record.ts';
import { readJournal } from '../record/journal.ts';
import type { RecordStore } from '../record/record-store.ts';
import { recoveredBy } from './operator-recovery.ts';
import { sharedPaths } from '../fences/in-place.ts';

export interface OwnRequest extends WithSiteTerms {
  readonly families: FamilyRegistry;
  readonly input: MigrationInput;
  readonly inputDigest: string;
  readonly agentId: string;
  /** The mode of a new migration. */
  readonly mode: MigrationMode;
  /** The file that a new migration includes. */
  readonly vaultDb?: string | undefined;
  /** Identifies this request for ownership, so that a retry finds its own lease. */
  readonly claim: string;
  /** The lease seen before. If it has changed, another workflow took the replica meanwhile. */
  readonly expectedLease: number;
  /**
   * Runs `write`, which records a new migration's paths, or throws if they belong to another
   * replica.
   */
  readonly naming: (write: () => Promise<BindingRecord>) => Promise<BindingRecord>;
}

/** The outcome of an ended migration. */
export type EndResult = 'finalized' | 'rolled-back' | 'abandoned';

export type Owned =
  | { readonly kind: 'owned'; readonly record: BindingRecord }
  | { readonly kind: 'ended'; readonly result: EndResult };

/**
 * Takes the replica for a new migration, or adopts the one that owns it.
 * @throws `migration.conflict` (same id, other input), `record.conflict` (another owner or another
 *   primary), `record.superseded` (the lease moved on)
 */
export async function ownReplica(store: RecordStore, request: OwnRequest): Promise<Owned> {
  return store.locked(async ({ record, write, confirm }) => {
    const migration = record?.migration ?? null;
    // The journal is written before the record, so a migration that the record still names has not
    // ended.
    const isRunning = migration?.id === request.input.migrationId;
    const ended = isRunning ? null : await endedResult(store, request);
    if (ended !== null) {
      await confirm();
      return { kind: 'ended', result: ended };
    }
    if (isRunning && migration.claim === request.claim) {
      await confirm();
      return { kind: 'owned', record: owned(record) };
    }
    if ((record?.lease ?? 0) !== request.expectedLease) {
      throw superseded(request, `the lease is ${record?.lease}, not ${request.expectedLease}`);
    }
    await checkOwner(store, record, request);
    const lease = request.expectedLease + 1;
    const step = record?.token.step ?? 0;
    const next = {
      ...(record ?? firstRecord(request.input.replica, request.input.source)),
      // Use one spelling for each instance, because steps compare the names in the record.
      ...(record !== null &&
        migration === null && { primary: { ...record.primary, uris: request.input.source } }),
      lease,
      token: { lease, step, attempt: 0 },
      migration: migration
        ? { ...migration, claim: request.claim, agentId: request.agentId }
        : newMigration(request),
    };
    // A new future mirror is named, so earlier proofs and stamps no longer apply.
    if (migration === null && request.mode !== 'binary') next.generation += 1;
    const event = migration === null ? 'own' : 'adopt';
    const audit = {
      event,
      by: recoveredBy(request.claim) ?? request.input.requestedBy,
      details: {
        input: request.input,
        inputDigest: request.inputDigest,
        agent: request.agentId,
        ...(hasOverride(request, 'reverted-machine') && { allowed: 'reverted-machine' }),
      },
    };
    const take = () => write({ next, audit });
    return { kind: 'owned', record: await (migration === null ? request.naming(take) : take()) };
  });
}

function owned(record: BindingRecord | null): BindingRecord {
  assert(record !== null, 'a claim is found in a record');
  return record;
}

/** The recorded result of this id, which the journal keeps forever; null when it has not ended. */
async function endedResult(store: RecordStore, request: OwnRequest): Promise<EndResult | null> {
  for (const line of await readJournal(store.files, store.directory.journal)) {
    if (line['endedMigration'] !== request.input.migrationId) continue;
    if (line['inputDigest'] !== request.inputDigest)
      throw conflict(request, 'it has already ended');
    const result = line['result'];
    assert(
      result === 'finalized' || result === 'rolled-back' || result === 'abandoned',
      'an ended migration has a result',
    );
    return result;
  }
  return null;
}

/** The lease under which a migration took the replica for the first time. */
export async function firstLease(store: RecordStore, migrationId: string): Promise<number> {
  const lines = await readJournal(store.files, store.directory.journal);
  const taken = lines.findLast(
    (line) => line['event'] === 'own' && line['migration'] === migrationId,
  );
  const token = taken?.['token'];
  const lease = typeof token === 'object' && token !== null && 'lease' in token && token.lease;
  return typeof lease === 'number' ? lease : Number.POSITIVE_INFINITY;
}

async function checkOwner(
  store: RecordStore,
  record: BindingRecord | null,
  request: OwnRequest,
): Promise<void> {
  if (record === null) return;
  const { migration } = record;
  if (migration?.id === request.input.migrationId) {
    if (migration.inputDigest !== request.inputDigest)
      throw conflict(request, 'it is running', migrationDifference(migration.input, request.input));
    return;
  }
  const replica = replicaText(store.replica);
  const where = { files: store.files, families: request.families };
  if (migration !== null) {
    throw fail('record.conflict', {
      action: 'migrate',
      replica,
      required: 'no other migration may own it',
      actual: `${migration.id} does, in phase ${migration.phase}`,
    });
  }
  if (!(await isSameInstance(where, record.primary.uris, request.input.source))) {
    throw fail('record.conflict', {
      action: 'migrate',
      replica,
      required: 'the source must be its primary',
      actual: `the primary is ${record.primary.uris.log}`,
    });
  }
}

function conflict(
  request: OwnRequest,
  how: string,
  difference: string | null = null,
): QuorumshiftError {
  const { migrationId } = request.input;
  return fail('migration.conflict', {
    migration: migrationId,
    actual: `${how} with ${difference === null ? `an input whose digest is not ${request.inputDigest.slice(0, 12)}` : `another input: ${difference}`}`,
  });
}

function superseded(request: OwnRequest, actual: string): QuorumshiftError {
  return fail('record.superseded', { step: 'own', migration: request.input.migrationId, actual });
}

/** Earlier releases parse the input strictly, and only the preflight needs `compact`. */
function recordedInput({ families, input, mode }: OwnRequest): MigrationInput {
  const { compact: _compact, ...policy } = input.policy;
  const isInPlace = mode === 'stopped' && sharedPaths(families, input) !== null;
  return {
    ...input,
    policy,
    contractVersion: isInPlace ? inPlaceContractVersion : contractVersion,
  };
}

function newMigration(request: OwnRequest): MigrationState {
  const input = recordedInput(request);
  return {
    id: input.migrationId,
    input,
    inputDigest: request.inputDigest,
    agentId: request.agentId,
    mode: request.mode,
    claim: request.claim,
    phase: firstPhase[request.mode],
    direction: 'forward',
    source: { uris: input.source, parkedTag: null },
    target: {
      uris: input.target,
      parkedTag: request.mode === 'stopped' ? `${input.migrationId}-target` : null,
    },
    targetTag: `${input.migrationId}-target`,
    sourceTag: `${input.migrationId}-source`,
    ...(request.vaultDb !== undefined && { vaultDb: request.vaultDb }),
    leftAside: [],
    results: [],
    proof: null,
    rollback: null,
  };
}
