/**
 * A migration as a program requests it. Fields that are left out have the defaults of the schema
 * (schemas/migration.ts), as for `quorumshift start` and the HTTP API.
 */
import { contractVersion, type ReplicaName } from '../core/ids.ts';
import { migrationInputSchema, type MigrationInput } from '../schemas/migration.ts';
import { inPlainWords } from '../schemas/parsing/plain-issue.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../storage/families/registry.ts';
import { requestedUris } from '../storage/uris/absolute-uris.ts';
import { asSent, newId, unfit } from './request-fields.ts';

/** A {@link MigrationInput} is one with nothing left out. */
export interface MigrationRequest {
  readonly replica: ReplicaName;
  /** Its machine, as its agent is configured. */
  readonly host: string;
  /** What the replica is on: `local:///data/a`, or the three URIs; absolute. */
  readonly source: string | InstanceUris;
  /** Where it goes; for mode `binary` the source. */
  readonly target: string | InstanceUris;
  /** Starting twice with one id is one migration. Absent: a new one. */
  readonly migrationId?: string;
  readonly policy?: Partial<MigrationInput['policy']>;
  /** Null: live where the machine's storage host serves the replica, else stopped. */
  readonly mode?: MigrationInput['mode'];
  /** Do not wait for the lock of the group: you answer for the group, and say why. */
  readonly standalone?: { readonly by?: string; readonly note: string } | null;
  /** The agent's persisted id; null: whichever answers first. */
  readonly agentId?: string | null;
  /** Absent: the client's identity. */
  readonly requestedBy?: string;
  readonly contractVersion?: number;
}

/** @throws `usage.invalid` naming the field, `uri.*` */
export function migrationInput(request: MigrationRequest, identity: string): MigrationInput {
  const { requestedBy = identity, standalone = null } = request;
  const parsed = migrationInputSchema.safeParse(
    asSent({
      ...request,
      contractVersion: request.contractVersion ?? contractVersion,
      migrationId: request.migrationId ?? newId('m'),
      source: requestedUris(families, request.source),
      target: requestedUris(families, request.target),
      policy: request.policy ?? {},
      standalone: standalone && { ...standalone, by: standalone.by ?? requestedBy },
      requestedBy,
    }),
    inPlainWords,
  );
  if (parsed.success) return parsed.data;
  throw unfit('migration', parsed.error);
}
