/** The identity and role of a caller. */
import type { Role } from '../../core/roles.ts';

/** The caller, as recorded in the audit log and in workflows. */
export interface Principal {
  /** The token's id. */
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** Kept to repeat {@link Tokens.verify}; null if none was sent. */
  readonly secret: string | null;
  /** How the request was authenticated. */
  readonly by: 'token' | 'proxy' | 'none';
}

export type RouteRole = Role | 'public';
