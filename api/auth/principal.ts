/** Who asks, and who may. */
import type { Role } from '../../core/roles.ts';

/** Who asked; recorded in the audit log and in workflows. */
export interface Principal {
  /** The token's id. */
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** For {@link Tokens.verify}, again; null where none was sent. */
  readonly secret: string | null;
  /** How the request was recognized. */
  readonly by: 'token' | 'proxy' | 'none';
}

export type RouteRole = Role | 'public';
