/** The digest of a migration's input. The same id with another input is a conflict. */
import { createHash } from 'node:crypto';

import { migrationInputText } from '../core/migration/migration-input-text.ts';
import { rolloutText } from '../core/migration/rollout-input-text.ts';
import type { ClusterRollout } from './cluster-rollout.ts';
import type { MigrationInput } from './migration.ts';

/** The hexadecimal SHA-256 of the input's canonical text. */
export function inputDigest(input: MigrationInput): string {
  return createHash('sha256').update(migrationInputText(input)).digest('hex');
}

/** SHA-256 of the rollout without its requester, so that it is the same for everybody. */
export function rolloutDigest(rollout: ClusterRollout): string {
  return createHash('sha256').update(rolloutText(rollout)).digest('hex');
}
