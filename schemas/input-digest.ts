/** The digest of a migration's input. The same id with another input is a conflict. */
import { createHash } from 'node:crypto';

import { migrationInputText } from '../core/migration/migration-input-text.ts';
import type { MigrationInput } from './migration.ts';

/** The hexadecimal SHA-256 of the input's canonical text. */
export function inputDigest(input: MigrationInput): string {
  return createHash('sha256').update(migrationInputText(input)).digest('hex');
}
