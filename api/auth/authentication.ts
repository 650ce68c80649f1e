/**
 * Authenticates requests and checks their role. Each route names the lowest role that may use it,
 * or is public. A route without a role accepts nobody, and a test reports such a route.
 */
import type { FastifyReply, FastifyRequest } from 'fastify';

import { fail } from '../../core/errors.ts';
import { allows, type Grant } from '../../core/roles.ts';
import type { ProxyConfig } from '../../schemas/control-config.ts';
import type { Principal, RouteRole } from './principal.ts';
import { proxiedPrincipal, userRefusal } from './proxied-principal.ts';
import { requireOwnOrigin } from './same-origin.ts';

export interface Tokens {
  verify(
    secret: string,
  ): Promise<(Pick<Principal, 'id' | 'name' | 'role'> & Partial<Grant>) | null>;
}

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly role?: RouteRole;
    /** The role that suffices with `dryRun=true`. */
    readonly dryRunRole?: RouteRole;
  }
  interface FastifyRequest {
    principal: Principal | null;
  }
}

/** For `authentication: off`, which allows everything and works only on the loopback interface. */
const anyone: Principal = {
  id: 'none',
  name: 'unauthenticated',
  role: 'admin',
  grants: [{ role: 'admin', labels: null }],
  secret: null,
  by: 'none',
};

/** The pattern's length limit is above that of any token. */
const secretPattern = /^Bearer ([A-Za-z0-9_-]{1,200})$/i;

export class Authentication {
  readonly #tokens: Tokens | null;
  readonly #proxy: ProxyConfig | null;

  /** @param tokens if null, any client that reaches the server may do everything */
  constructor(tokens: Tokens | null, proxy: ProxyConfig | null = null) {
    this.#tokens = tokens;
    this.#proxy = proxy;
  }

  /** Identifies the caller but refuses nothing yet, so that the rate limit applies first. */
  readonly identify = async (request: FastifyRequest): Promise<void> => {
    request.principal = await this.#principalOf(request);
  };

  /** @throws `auth.refused`, `auth.proxy-user`, `auth.role`, `auth.origin` */
  readonly authorize = async (request: FastifyRequest, _reply: FastifyReply): Promise<void> => {
    const required = requiredRole(request);
    if (required === 'public') return;
    const { principal } = request;
    if (principal === null) throw this.#refusal(request);
    requireOwnOrigin(request, principal, this.#proxy);
    if (required !== undefined && allows(principal.role, required)) return;
    const { role, warning } = principal;
    throw fail('auth.role', {
      action: `${request.method} ${request.routeOptions.url ?? request.url}`,
      required: required ?? 'none',
      actual: warning === undefined ? role : `${role}, because ${warning}`,
    });
  };

  /**
   * Whether the token is still valid. A stream must ask again, because it outlives the check of its
   * request.
   */
  async stillAllowed({ secret }: Principal): Promise<boolean> {
    if (this.#tokens === null || secret === null) return true;
    return (await this.#tokens.verify(secret)) !== null;
  }

  #refusal(request: FastifyRequest): Error {
    const hasToken = request.headers.authorization !== undefined;
    return (hasToken ? null : userRefusal(request, this.#proxy)) ?? fail('auth.refused', {});
  }

  async #principalOf(request: FastifyRequest): Promise<Principal | null> {
    if (this.#tokens === null) return anyone;
    const header = request.headers.authorization;
    if (header === undefined) return proxiedPrincipal(request, this.#proxy);
    const secret = secretPattern.exec(header)?.[1];
    if (secret === undefined) return null;
    const found = await this.#tokens.verify(secret);
    if (found === null) return null;
    const { id, name, role, labels = null } = found;
    return { id, name, role, grants: [{ role, labels }], secret, by: 'token' };
  }
}

export { allows };

export function requiredRole({ routeOptions, query }: FastifyRequest): RouteRole | undefined {
  const { role, dryRunRole = role } = routeOptions.config;
  return (query as { readonly dryRun?: unknown } | null)?.dryRun === 'true' ? dryRunRole : role;
}

/** The identity that workflows and the audit log record. */
export function identityOf({ id, name, by }: Principal): string {
  if (by === 'proxy') return `${name} (signed in by the proxy)`;
  return by === 'none' ? name : `${name} (token ${id})`;
}

/** The principal of an authorized request. @throws `auth.refused` */
export function principalOf({ principal }: FastifyRequest): Principal {
  if (principal === null) throw fail('auth.refused', {});
  return principal;
}
