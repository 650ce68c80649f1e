/** Builds the input of a replica's migration from the API request and its caller. */
import { QuorumshiftError } from '../../core/errors.ts';
import { contractVersion } from '../../core/ids.ts';
import type { StartMigration } from '../../schemas/http/migration.ts';
import { migrationInputSchema, type MigrationInput } from '../../schemas/migration.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';
import { fieldProblems, UnfitFields } from '../problems.ts';

/** The length of an id that is derived from the operation id. */
const idLetters = 12;

/** @throws {@link UnfitFields}, also with a `uri.*` code */
export function migrationInput(
  given: StartMigration & Required<Pick<StartMigration, 'host' | 'source'>>,
  as: { readonly operationId: string; readonly by: string },
): MigrationInput {
  const { reason: _reason, safeguards: _safeguards, standalone, ...rest } = given;
  const asked = {
    ...rest,
    contractVersion,
    migrationId: migrationIdOf(given, as.operationId),
    source: instanceUris(given.source, '/source'),
    target: targetOf(given, given.source),
    standalone: standalone === null ? null : { by: as.by, note: standalone.note },
    requestedBy: as.by,
  };
  const parsed = migrationInputSchema.safeParse(asked, inPlainWords);
  if (parsed.success) return parsed.data;
  throw new UnfitFields(fieldProblems(parsed.error.issues, 'body'));
}

/** The same call yields the same id, so that a retry finds the migration that it started. */
export function migrationIdOf({ migrationId }: StartMigration, operationId: string): string {
  return migrationId ?? `m-${operationId.replaceAll('-', '').slice(0, idLetters)}`;
}

/** A compaction stays at its source, unless it names a target. @throws {@link UnfitFields} */
export function targetOf(
  { target, policy }: Pick<StartMigration, 'target' | 'policy'>,
  source: string | InstanceUris,
): InstanceUris {
  if (target !== undefined || policy.compact === true)
    return instanceUris(target ?? source, '/target');
  const detail = 'is missing: only a compaction needs none';
  throw new UnfitFields([{ in: 'body', pointer: '/target', detail }]);
}

/** @throws {@link UnfitFields} */
export function instanceUris(given: string | InstanceUris, pointer: string): InstanceUris {
  try {
    return requestedUris(families, given);
  } catch (error) {
    if (!(error instanceof QuorumshiftError)) throw error;
    throw new UnfitFields([{ in: 'body', pointer, detail: error.message }], error);
  }
}
