/**
 * Prevents other pages in a user's browser from acting as the user. Such a page cannot know a
 * token. But if no token is required, or a proxy signs users in, the browser sends all the
 * credentials that are needed.
 */
import type { FastifyRequest } from 'fastify';

import { fail } from '../../core/errors.ts';
import type { ProxyConfig } from '../../schemas/control-config.ts';
import { isChange } from '../route-schemas.ts';
import { isLoopback } from '../../core/loopback.ts';
import type { Principal } from './principal.ts';

/** @throws `auth.origin` */
export function requireOwnOrigin(
  { headers, method }: Pick<FastifyRequest, 'headers' | 'method'>,
  { by }: Principal,
  proxy: ProxyConfig | null,
): void {
  const { host = '', origin } = headers;
  if (by === 'none') {
    // A foreign host name may also resolve to this server.
    if (!isLoopback(host.replace(/:\d+$/, ''))) {
      throw fail('auth.origin', { header: 'Host', required: 'localhost', actual: host });
    }
    // Only browsers send it.
    const own = `http://${host}`;
    if (origin !== undefined && origin !== own) {
      throw fail('auth.origin', { header: 'Origin', required: own, actual: origin });
    }
  }
  if (by === 'proxy' && isChange(method) && origin !== proxy?.origin) {
    const required = proxy?.origin ?? 'none';
    throw fail('auth.origin', { header: 'Origin', required, actual: origin ?? 'missing' });
  }
}
