/**
 * Reads the user that a proxy has signed in from its headers. The headers are trusted only in
 * requests from an address that the configuration lists, because any other client can set them too.
 */
import type { FastifyRequest } from 'fastify';

import { highestRole, roles } from '../../core/roles.ts';
import type { ProxyConfig } from '../../schemas/control-config.ts';
import type { Principal } from './principal.ts';

/** A repeated header contains a comma, and one of its values is not from the proxy. */
const userPattern = /^[^\s,\p{Cc}]{1,128}$/u;

export function proxiedPrincipal(
  {
    headers,
    socket,
    raw,
  }: Pick<FastifyRequest, 'headers' | 'socket'> & Partial<Pick<FastifyRequest, 'raw'>>,
  proxy: ProxyConfig | null,
): Principal | null {
  if (proxy === null || !proxy.addresses.includes(plainAddress(socket.remoteAddress))) return null;
  const name = headers[proxy.userHeader];
  if (typeof name !== 'string' || !userPattern.test(name)) return null;
  const { grants, warning } =
    proxy.groups === undefined
      ? byRole(proxy.roleHeader, headers[proxy.roleHeader])
      : byGroups(proxy.groups, raw?.rawHeaders ?? []);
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

type Granted = Pick<Principal, 'grants' | 'warning'>;

const viewer: Granted = { grants: [{ role: 'view', labels: null }] };

/** A list is not searched for a role, because a group may happen to be called `admin`. */
function byRole(header: string, given: string | string[] = ''): Granted {
  const role = roles.find((known) => known === given);
  if (role !== undefined) return { grants: [{ role, labels: null }] };
  if (given === '') return viewer;
  const warning = `the proxy’s header ${header} is not exactly one role; map a list of groups with api.proxy.groups`;
  return { ...viewer, warning };
}

function byGroups(
  { header, grants: mapped }: NonNullable<ProxyConfig['groups']>,
  rawHeaders: readonly string[],
): Granted {
  const lines = rawHeaders.filter(
    (_, i) => i % 2 === 1 && rawHeaders[i - 1]?.toLowerCase() === header,
  );
  if (lines.length > 1) {
    const warning = `the header ${header} is repeated; the proxy must strip the client’s, and send one list`;
    return { ...viewer, warning };
  }
  // Node decodes a header as Latin-1, and proxies send UTF-8.
  const list = Buffer.from(lines[0] ?? '', 'latin1').toString('utf8');
  const groups = new Set(list.split(',').map((group) => group.trim()));
  const grants = mapped
    .filter(({ group }) => groups.has(group))
    .map(({ role, labels }) => ({ role, labels: labels ?? null }));
  return grants.length === 0 ? viewer : { grants };
}

/** A dual-stack socket reports IPv4 addresses in IPv6 form. */
function plainAddress(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
