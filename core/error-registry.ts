/**
 * The one registry of errors. `docs/reference/errors.md` is generated from it and kept current by a
 * test.
 *
 * A message states the action, the required state and the actual one; `{name}` marks a value that
 * the thrower must give, checked by the compiler. The registry is pure data, because it is in the
 * workflow bundle.
 */
import { afterCutoverErrors } from './error-codes/after-cutover.ts';
import { agentErrors } from './error-codes/agent.ts';
import { controlPlaneErrors } from './error-codes/control-plane.ts';
import { controlStoreErrors } from './error-codes/control-store.ts';
import { hostErrors } from './error-codes/host.ts';
import { migrationErrors } from './error-codes/migration.ts';
import { recordErrors } from './error-codes/record.ts';
import { signingErrors } from './error-codes/signing.ts';
import { storageErrors } from './error-codes/storage.ts';

export { exitCodes, remedyFor, type ErrorDefinition } from './error-codes/definition.ts';

export const errorRegistry = {
  ...storageErrors,
  ...hostErrors,
  ...recordErrors,
  ...agentErrors,
  ...signingErrors,
  ...migrationErrors,
  ...afterCutoverErrors,
  ...controlPlaneErrors,
  ...controlStoreErrors,
} as const;
