/** Errors of signed orders and their keys. */
import { away, refused, type ErrorDefinition } from './definition.ts';

export const signingErrors = {
  'order.refused': {
    ...refused,
    message: 'Machine {host} refuses to {action} {replica}: {reason}',
    remedy:
      'Repeat the request through the API, or with a signing key in QUORUMSHIFT_KEY_DIR. A run that waits also needs the resume that its status prints. See "When an order is refused" in docs/operate/security.md.',
  },
  'order.no-keys': {
    ...refused,
    message: 'Machine {host} has no keys to check orders with, so it takes no new migration',
    remedy:
      'Give it keys with "quorumshift key enroll <machine> --out <dir>", and name them as "signing.keyDir" in its agent’s configuration (docs/operate/security.md). Or set "signing": { "enforce": false } there, which lets anyone who can write to the Temporal namespace stop its nodes and delete their storage. Then restart the agent.',
  },
  'key.unusable': {
    ...away,
    message: 'Cannot use the key file {file}: {reason}',
    remedy:
      'Check the path and its permissions. Restore lost keys from a backup, because no machine trusts new ones. For a new installation, "quorumshift key create <name>" and "quorumshift key enroll <machine> --out <dir>" write a key directory.',
  },
} as const satisfies Record<string, ErrorDefinition>;
