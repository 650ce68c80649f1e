/**
 * Reads the user that a proxy has signed in from its headers. The headers are trusted only in
 * requests from an address that the configuration lists, because any other client can set them too.
 */
import { isUtf8 } from 'node:buffer';

import type { FastifyRequest } from 'fastify';

import { fail, type QuorumshiftError } from '../../core/errors.ts';
import { highestRole, roles } from '../../core/roles.ts';
import type { ProxyConfig } from '../../schemas/control-config.ts';
import type { Principal } from './principal.ts';

type Request = Pick<FastifyRequest, 'headers' | 'socket'> & Partial<Pick<FastifyRequest, 'raw'>>;

const longestName = 128;

/** Null unless the proxy has named a user, and {@link userRefusal} has no objection. */
export function proxiedPrincipal(request: Request, proxy: ProxyConfig | null): Principal | null {
  const name = userOf(request, proxy);
  if (proxy === null || name === null || nameProblem(name) !== null) return null;
  const { roleHeader = null, groups } = proxy;
  const { grants, warning } =
    groups === undefined
      ? byRole(roleHeader, request.headers)
      : byGroups(groups, request.raw?.rawHeaders ?? []);
  return {
    id: `proxy/${name}`,
    name,
    role: highestRole(grants),
    grants,
    ...(warning !== undefined && { warning }),
    secret: null,
    by: 'proxy',
  };
}

/** Null unless the proxy has named a user whose name cannot be used. */
export function userRefusal(request: Request, proxy: ProxyConfig | null): QuorumshiftError | null {
  const name = userOf(request, proxy);
  const reason = name === null ? null : nameProblem(name);
  if (proxy === null || reason === null) return null;
  return fail('auth.proxy-user', { header: proxy.userHeader, reason });
}

function userOf({ headers, socket }: Request, proxy: ProxyConfig | null): string | null {
  if (proxy === null || !proxy.addresses.includes(plainAddress(socket.remoteAddress))) return null;
  const name = headers[proxy.userHeader];
  return typeof name === 'string' && name !== '' ? decoded(name) : null;
}

function nameProblem(name: string): string | null {
  if (name.includes(',')) return 'it has a comma, as if the client had sent the header too';
  if (/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u.test(name)) return 'it has a control character';
  return name.length > longestName ? `it is longer than ${longestName} characters` : null;
}

/** Node decodes a header as Latin-1, and most proxies send UTF-8. */
function decoded(value: string): string {
  const bytes = Buffer.from(value, 'latin1');
  return isUtf8(bytes) ? bytes.toString('utf8') : value;
}

type Granted = Pick<Principal, 'grants' | 'warning'>;

const viewer: Granted = { grants: [{ role: 'view', labels: null }] };

/** A list is not searched for a role, because a group may happen to be called `admin`. */
function byRole(header: string | null, headers: Request['headers']): Granted {
  if (header === null) return viewer;
  const given = headers[header] ?? '';
  const role = roles.find((known) => known === given);
  if (role !== undefined) return { grants: [{ role, labels: null }] };
  if (given === '') return viewer;
  const warning = `the proxy’s header ${header} is not exactly one role; map a list of groups with api.proxy.groups`;
  return { ...viewer, warning };
}

function byGroups(
  { header, separator, grants: mapped }: NonNullable<ProxyConfig['groups']>,
  rawHeaders: readonly string[],
): Granted {
  const lines = rawHeaders.filter(
    (_, i) => i % 2 === 1 && rawHeaders[i - 1]?.toLowerCase() === header,
  );
  if (lines.length > 1) {
    const warning = `the header ${header} is repeated; the proxy must strip the client’s, and send one list`;
    return { ...viewer, warning };
  }
  const list = decoded(lines[0] ?? '');
  const ambiguity = ambiguityOf(list, separator);
  if (ambiguity !== null) {
    const warning = `the header ${header} is ignored, because ${ambiguity}, as if a group’s name contained "${separator}"; send group ids, or use another api.proxy.groups.separator`;
    return { ...viewer, warning };
  }
  const grantsBy = (between: string): Granted['grants'] => {
    const groups = new Set(list.split(between).map((group) => group.replace(/^ /, '')));
    return mapped
      .filter(({ group }) => groups.has(group))
      .map(({ role, labels }) => ({ role, labels: labels ?? null }));
  };
  const grants = grantsBy(separator);
  if (grants.length > 0) return { grants };
  const other = [',', '|', ';'].find((between) => grantsBy(between).length > 0);
  if (other === undefined) return viewer;
  const warning = `the header ${header} may separate its groups with "${other}", but api.proxy.groups.separator is "${separator}"`;
  return { ...viewer, warning };
}

/** A sign that the separator also occurs within a name, whose parts would count as groups. */
function ambiguityOf(list: string, separator: string): string | null {
  const parts = list.split(separator);
  if (parts.length === 1) return null;
  if (parts.some((part) => part.trim() === '')) return 'it has an empty name';
  if (parts.some((part) => part.endsWith('\\') || part.split('"').length % 2 === 0))
    return 'it has an escaped or quoted separator';
  if (new Set(parts.slice(1).map((part) => part.startsWith(' '))).size > 1)
    return 'a space follows only some separators';
  const isLdap = separator === ',' && parts.slice(1).some((part) => /^ ?(ou|dc)=/i.test(part));
  return isLdap ? 'it has an LDAP name' : null;
}

/** A dual-stack socket reports IPv4 addresses in IPv6 form. */
function plainAddress(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
