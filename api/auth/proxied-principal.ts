/**
 * Who a proxy has signed in, as its headers say. They count only in requests that come from an
 * address which the configuration lists: anybody else can write them, too.
 */
import type { FastifyRequest } from 'fastify';

import { roles } from '../../core/roles.ts';
import type { ProxyConfig } from '../../schemas/control-config.ts';
import type { Principal } from './principal.ts';

/** A header that came twice has a comma: one of them is not the proxy's. */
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

/** A socket for both families names IPv4 addresses as IPv6 ones. */
function plainAddress(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
