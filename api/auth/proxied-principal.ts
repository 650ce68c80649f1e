/**
 * Reads the user that a proxy has signed in from its headers. The headers are trusted only in
 * requests from an address that the configuration lists, because any other client can set them too.
 */
import type { FastifyRequest } from 'fastify';

import { roles } from '../../core/roles.ts';
import type { ProxyConfig } from '../../schemas/control-config.ts';
import type { Principal } from './principal.ts';

/** A repeated header contains a comma, and one of its values is not from the proxy. */
const userPattern = /^[^\s,\p{Cc}]{1,128}$/u;

export function proxiedPrincipal(
  { headers, socket }: Pick<FastifyRequest, 'headers' | 'socket'>,
  proxy: ProxyConfig | null,
): Principal | null {
  if (proxy === null || !proxy.addresses.includes(plainAddress(socket.remoteAddress))) return null;
  const name = headers[proxy.userHeader];
  if (typeof name !== 'string' || !userPattern.test(name)) return null;
  const given = headers[proxy.roleHeader];
  const role = roles.find((known) => known === given) ?? 'view';
  return { id: `proxy/${name}`, name, role, secret: null, by: 'proxy' };
}

/** A dual-stack socket reports IPv4 addresses in IPv6 form. */
function plainAddress(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
