/** Runs the API in a process: connects, listens, and shuts down in order. */
import type { AddressInfo } from 'node:net';

import { readSigningKey } from '../control/signing/key-directory.ts';
import type { ControlStore } from '../control/store/control-store.ts';
import { fail } from '../core/errors.ts';
import type { ApiConfig } from '../schemas/control-config.ts';
import { listenFailure } from '../storage/files/system-errors.ts';
import { connectClient, type TemporalTarget } from '../worker/temporal/temporal-connection.ts';
import { createApiServer } from './api-server.ts';
import { isLoopback } from '../core/loopback.ts';
import { limits } from './limits.ts';

export interface RunningApi {
  readonly url: string;
  /**
   * Ends streams, waits for changes in progress, and disconnects from Temporal. The store stays
   * open.
   */
  close(): Promise<void>;
}

/**
 * @throws `temporal.unavailable`; `usage.invalid` where it must not listen, `listen.failed` where
 * it cannot
 */
export async function startApi(options: {
  readonly target: TemporalTarget;
  readonly store: ControlStore;
  readonly config: ApiConfig;
  readonly keyDir?: string | undefined;
  readonly logFile?: string | undefined;
}): Promise<RunningApi> {
  const { target, store, config, keyDir } = options;
  const { authentication, listen, proxy, requestsPerMinute: perMinute } = config;
  const place = placeOf(listen);
  if (authentication === 'off' && !isLoopback(place.host)) {
    const reason = `without tokens the API may listen only on the loopback interface, not on ${listen}`;
    throw fail('usage.invalid', { reason });
  }
  if (authentication === 'off' && proxy !== null) {
    const reason =
      '"proxy" requires authentication: tokens, because everybody has full access otherwise';
    throw fail('usage.invalid', { reason });
  }
  if (keyDir !== undefined) await readSigningKey(keyDir);
  const temporal = await connectClient(target, undefined, { readMs: limits.readMs });
  // Operations that another process left unfinished are found by their ids when they are retried.
  await store.operations.resolveLeft();
  const { address } = target;
  const { app } = await createApiServer({
    temporal,
    address,
    store,
    authentication,
    proxy,
    perMinute,
    keyDir,
    logFile: options.logFile,
  });
  const close = async (): Promise<void> => {
    await app.close();
    await temporal.connection.close();
  };
  try {
    await app.listen(place);
  } catch (cause) {
    await close();
    throw listenFailure(listen, cause);
  }
  const { port } = app.server.address() as AddressInfo;
  return { url: `http://${listen.replace(/\d+$/, String(port))}`, close };
}

/** Parses `<host>:<port>`, which the configuration's schema has already validated. */
function placeOf(listen: string): { readonly host: string; readonly port: number } {
  const at = listen.lastIndexOf(':');
  const host = listen.slice(0, at).replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(listen.slice(at + 1)) };
}
