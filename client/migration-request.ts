/**
 * A migration as a program requests it. Fields that are left out have the defaults of the schema
 * (schemas/migration.ts), as for `quorumshift start` and the HTTP API.
 */
import { z } from 'zod';

import { contractVersion, type ReplicaName } from '../core/ids.ts';
import type { Safeguards } from '../core/migration/safeguards.ts';
import { migrationGatesSchema, type MigrationGates } from '../schemas/gates.ts';
import {
  chosenSafeguardsSchema,
  migrationInputSchema,
  type MigrationInput,
} from '../schemas/migration.ts';
import { inPlainWords } from '../schemas/parsing/plain-issue.ts';
import { requestMigrationPolicySchema } from '../schemas/policy-file.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../storage/families/registry.ts';
import { requestedUris } from '../storage/uris/absolute-uris.ts';
import { asSent, newId, unfit } from './request-fields.ts';

/**
 * Describes a migration to plan or start. A {@link MigrationInput} is a request with every field
 * filled in.
 */
export interface MigrationRequest {
  readonly replica: ReplicaName;
  /** The replica's machine, as named in its agent's configuration. */
  readonly host: string;
  /** The replica's current storage: `local:///data/a`, or the three URIs. Paths are absolute. */
  readonly source: string | InstanceUris;
  /** The storage to migrate to. For mode `binary`, this is the source. */
  readonly target: string | InstanceUris;
  /**
   * The migration's id. Two starts with the same id are one migration. If absent, a new id is
   * generated.
   */
  readonly migrationId?: string;
  /** Times and sizes are numbers, or texts such as `1h` and `50MiB`. */
  readonly policy?: NonNullable<z.input<typeof requestMigrationPolicySchema>>;
  /**
   * By default, a stopped node is rescued, a node that fails on its target is rolled back, and one
   * of two voters is not stopped. A migration that is continued keeps the safeguards that it began
   * with.
   */
  readonly safeguards?: Partial<Safeguards>;
  /**
   * The control plane's gates that the migration must pass. A continued migration keeps its own
   * gates.
   */
  readonly gates?: MigrationGates;
  /**
   * How to migrate. If null, the mode is live if the machine's storage host serves the replica, and
   * otherwise stopped.
   */
  readonly mode?: MigrationInput['mode'];
  /** Skips the group's lock. You then take responsibility for the group, and must give a reason. */
  readonly standalone?: { readonly by?: string; readonly note: string } | null;
  /** The agent's persisted id. If null, the first agent that responds is used. */
  readonly agentId?: string | null;
  /** Who requests the migration. Defaults to the client's identity. */
  readonly requestedBy?: string;
  readonly contractVersion?: number;
}

/**
 * Validates a request, and fills in its defaults.
 * @throws `usage.invalid` naming the field, `uri.*`
 */
export function migrationInput(
  { safeguards: _safeguards, gates: _gates, ...request }: MigrationRequest,
  identity: string,
): MigrationInput {
  const { requestedBy = identity, standalone = null } = request;
  const converted = requestMigrationPolicySchema.safeParse(
    asSent(request.policy ?? {}),
    inPlainWords,
  );
  if (!converted.success) {
    const issues = converted.error.issues.map((one) => ({ ...one, path: ['policy', ...one.path] }));
    throw unfit('migration', { issues });
  }
  const parsed = migrationInputSchema.safeParse(
    asSent({
      ...request,
      contractVersion: request.contractVersion ?? contractVersion,
      migrationId: request.migrationId ?? newId('m'),
      source: requestedUris(families, request.source),
      target: requestedUris(families, request.target),
      policy: converted.data,
      standalone: standalone && { ...standalone, by: standalone.by ?? requestedBy },
      requestedBy,
    }),
    inPlainWords,
  );
  if (parsed.success) return parsed.data;
  throw unfit('migration', parsed.error);
}

/** @throws `usage.invalid` naming the field */
export function chosenGates({ gates }: MigrationRequest): MigrationGates | undefined {
  const schema = z.object({ gates: migrationGatesSchema.optional() });
  const parsed = schema.safeParse(asSent({ gates }), inPlainWords);
  if (parsed.success) return parsed.data.gates;
  throw unfit('migration', parsed.error);
}

/** @throws `usage.invalid` naming the field */
export function chosenSafeguards({
  safeguards = {},
  policy,
}: MigrationRequest): Partial<Safeguards> {
  const schema = chosenSafeguardsSchema.refine(
    ({ rescue }) => rescue !== false || policy?.rescueAfterSeconds === undefined,
    {
      path: ['rescue'],
      message: 'is false, but "policy.rescueAfterSeconds" asks for a rescue: remove one of them',
    },
  );
  const parsed = z.object({ safeguards: schema }).safeParse(asSent({ safeguards }), inPlainWords);
  if (parsed.success) return parsed.data.safeguards;
  throw unfit('migration', parsed.error);
}
