/** The identity and role of a caller. */
import type { Grant, Role } from '../../core/roles.ts';

/** The caller, as recorded in the audit log and in workflows. */
export interface Principal {
  /** The token's id. */
  readonly id: string;
  readonly name: string;
  /** The highest role of its grants. Once a change is permitted, that of the grant which did so. */
  readonly role: Role;
  readonly grants: readonly Grant[];
  /** Why a header of the proxy grants nothing. */
  readonly warning?: string;
  /** Kept to repeat {@link Tokens.verify}; null if none was sent. */
  readonly secret: string | null;
  /** How the request was authenticated. */
  readonly by: 'token' | 'proxy' | 'none';
}

export type RouteRole = Role | 'public';
