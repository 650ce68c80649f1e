/** The context that an agent's activities share. */
import { fail } from '../core/errors.ts';
import { contractVersion, inPlaceContractVersion, parseReplica, replicaText } from '../core/ids.ts';
import type { Log } from '../core/log.ts';
import { lastSighting } from '../core/migration/sighting.ts';
import type { AgentConfig } from '../schemas/agent-config.ts';
import type { BindingRecord } from '../schemas/binding-record.ts';
import { familiesBetween } from '../storage/binding/fences/in-place.ts';
import type { findHolders } from '../storage/binding/fences/open-files.ts';
import { requireUnderRoots } from '../storage/binding/locations/allowed-roots.ts';
import { copiesOf, type Migration } from '../storage/binding/migration/copies.ts';
import { RecordStore } from '../storage/binding/record/record-store.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import type { FamilyRegistry } from '../storage/family-registry.ts';
import type { FileLayer } from '../storage/files/file-layer.ts';
import type { StepRequest, Addressee, BindingView, StepProgress } from './contract.ts';
import type { MemberAdapters } from './members/adapters/member-adapter.ts';
import { isInPlace, primaryCopy } from '../storage/binding/migration/path-occupant.ts';
import type { Sites } from './server/site.ts';

export interface AgentContext {
  readonly config: AgentConfig;
  /** Persisted uuid of this machine's agent. */
  readonly agentId: string;
  /** Distinguishes this agent from its clone (core/migration/clone-detection.ts). */
  readonly runsOn?: { readonly computer: string; readonly process: string };
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  /** Searches the processes of the machine for open files. */
  readonly findHolders: typeof findHolders;
  readonly now: () => Date;
  /** Queries members: the configured adapters, or those of a simulation. */
  readonly memberAdapter: MemberAdapters;
  /** If absent, the agent examines no unit or configuration of a node. */
  readonly sites?: Sites;
  readonly log: Log;
}

/** The context of a process that only reads the machine's state, and so needs no identity. */
export type ReadingContext = Omit<AgentContext, 'agentId' | 'runsOn' | 'sites'>;

/** One attempt of an activity: its number, counted from 1, and how it reports progress. */
export interface Attempt {
  readonly attempt: number;
  /** Lets another process report to Temporal that this attempt has died (orphaned-attempts.ts). */
  readonly taskToken: Uint8Array;
  readonly signal: AbortSignal;
  heartbeat(progress: StepProgress): void;
}

export function recordStore(
  context: ReadingContext,
  request: Pick<Addressee, 'replica'>,
): RecordStore {
  const { files, config, now } = context;
  return new RecordStore({ files, stateDir: config.stateDir, replica: request.replica, now });
}

/**
 * Refuses, before any effect, an activity for another agent or of another contract version.
 * @throws `agent.wrong-machine`, `agent.other-computer`, `agent.contract-version`
 */
export function checkAddressee(context: AgentContext, request: Addressee): void {
  // Validate the names, because they become part of a path.
  parseReplica(replicaText(request.replica));
  if (request.agentId !== context.agentId) {
    throw fail('agent.wrong-machine', { wanted: request.agentId, actual: context.agentId });
  }
  const actual = context.runsOn?.computer;
  if (request.computer !== undefined && actual !== undefined && request.computer !== actual) {
    throw fail('agent.other-computer', { wanted: request.computer, actual });
  }
  if (![contractVersion, inPlaceContractVersion].includes(request.contractVersion)) {
    throw fail('agent.contract-version', {
      supported: contractVersion,
      actual: request.contractVersion,
    });
  }
}

/**
 * The view of the migration that the record names: the migration that owns the replica, or else the
 * last that ended.
 */
export function presentView(record: BindingRecord): BindingView {
  return viewOf(record, record.migration?.id ?? record.lastEnded?.id ?? '');
}

export function viewOf(record: BindingRecord, migrationId: string): BindingView {
  const { migration, lastEnded, lease, generation, token } = record;
  const ended = migration === null && lastEnded?.id === migrationId;
  const seen = lastSighting(migration?.results ?? []);
  return {
    lease,
    generation,
    migrationId: migration?.id ?? null,
    phase: migration?.phase ?? (ended ? 'ended' : null),
    direction: migration?.direction ?? 'forward',
    mode: migration?.mode ?? 'stopped',
    step: token.step,
    proof: migration?.proof
      ? { digest: migration.proof.digest, generation: migration.proof.generation }
      : null,
    primary: { log: record.primary.uris.log, parkedTag: record.primary.parkedTag },
    rollingBack: migration ? migration.rollback !== null : lastEnded?.result === 'rolled-back',
    ...(migration?.rollback && { rollbackReason: migration.rollback.reason.slice(0, 1000) }),
    ...(seen && { seen }),
    lastEnded: lastEnded?.id ?? null,
    ...(migration &&
      isInPlace(migration) && {
        inPlace: { isOnTarget: primaryCopy(record, migration).side === 'target' },
      }),
  };
}

/**
 * Adapts the agent's families to a migration in place, whose fenced directory may enclose the
 * directories of one side (CUT-15).
 */
export function contextOf(agent: AgentContext, migration: Migration | null): AgentContext {
  if (migration === null || !isInPlace(migration)) return agent;
  const { from, to } = copiesOf(migration);
  const sides = { source: from.uris, target: to.uris };
  return { ...agent, families: familiesBetween(agent.families, sides) };
}

export function claimOf(request: StepRequest, attempt: Attempt) {
  const { lease, step, migrationId } = request;
  return { migrationId, token: { lease, step, attempt: attempt.attempt } };
}

/** @throws `path.not-allowed` */
export function checkRoots(
  { files, families, config }: ReadingContext,
  instances: readonly InstanceUris[],
): Promise<void> {
  return requireUnderRoots({ files, families, roots: config.roots }, instances);
}
