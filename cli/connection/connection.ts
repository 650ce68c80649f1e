/**
 * Connects commands with the control plane: through the HTTP API if one is named, otherwise through
 * Temporal. The latter is an administrator's access, with an identity that nobody has verified.
 */
import type { ControlPlane } from '../../client/control-plane.ts';
import { HttpControlPlane } from '../../client/http/http-control-plane.ts';
import type { Migrations } from '../../client/migrations.ts';
import { fail } from '../../core/errors.ts';
import type { ControlStoreOptions } from '../options/control-store-options.ts';
import type { TemporalOptions } from '../options/temporal-address.ts';

export interface ConnectionOptions extends TemporalOptions, ControlStoreOptions {
  readonly api?: string;
}

/** A person is waiting, so a refused connection fails at once, and a silent address soon. */
const patience = { reachWithinMs: 5_000, retryMs: 5_000 };

/** @throws `usage.invalid` */
function apiUrl({ api = '' }: ConnectionOptions): string | null {
  if (api === '') return null;
  if (URL.canParse(api) && /^https?:/.test(api)) return api.replace(/\/+$/, '');
  throw fail('usage.invalid', {
    reason: `the API's URL "${api}" (--api, QUORUMSHIFT_API) is invalid: use one such as http://127.0.0.1:8240`,
  });
}

/** @throws `temporal.unavailable`, `api.unreachable` */
export async function withControlPlane<T>(
  options: ConnectionOptions & ControlStoreOptions,
  work: (plane: ControlPlane) => Promise<T>,
): Promise<T> {
  const plane = byApi(options);
  if (plane !== null) return work(plane);
  const { withTemporalControlPlane } = await import('./temporal-control-plane.ts');
  return withTemporalControlPlane(options, work);
}

/** Provides only migrations, and loads less code. @throws as {@link withControlPlane} */
export async function withMigrations<T>(
  options: ConnectionOptions,
  work: (migrations: Migrations) => Promise<T>,
): Promise<T> {
  const plane = byApi(options);
  if (plane !== null) return work(plane.migrations);
  const [{ withTemporal }, { MigrationClient }] = await Promise.all([
    import('../options/temporal-options.ts'),
    import('../../client/temporal/migration-client.ts'),
  ]);
  return withTemporal(options, (given) => work(new MigrationClient(given)));
}

/** Null where no API is named. @throws `usage.invalid` */
export function byApi(options: ConnectionOptions): HttpControlPlane | null {
  const url = apiUrl(options);
  if (url === null) return null;
  const { QUORUMSHIFT_API_TOKEN: token = '' } = process.env;
  return new HttpControlPlane({ url, ...patience, ...(token !== '' && { token }) });
}
