/** How commands reach Temporal itself. */
import type { ClientOptions } from '../../client/temporal/workflow-calls.ts';
import { devBeside, devKeyDir } from '../../worker/dev/dev-discovery.ts';
import { requireListening } from '../../worker/temporal/require-listening.ts';
import { connectClient, temporalFailure } from '../../worker/temporal/temporal-connection.ts';
import { identity } from '../connection/identity.ts';
import { localStore } from '../connection/local-store.ts';
import type { ControlStoreOptions } from './control-store-options.ts';
import { leftMs, targetOf, type TemporalOptions } from './temporal-address.ts';

export type { TemporalOptions };

/** Runs `work` with the connection settings for clients. @throws `temporal.unavailable` */
export async function withTemporal<T>(
  options: TemporalOptions & ControlStoreOptions,
  work: (given: ClientOptions) => Promise<T>,
): Promise<T> {
  const target = targetOf(options);
  await requireListening(target.address);
  const client = await connectClient(target, leftMs());
  try {
    const knownHosts = async () => [devBeside(target.address)?.host ?? []].flat();
    const keyDir = process.env['QUORUMSHIFT_KEY_DIR'] || devKeyDir(target);
    return await work({
      client,
      identity: identity(),
      knownHosts,
      keyDir,
      openStore: localStore(options),
    });
  } catch (error) {
    throw temporalFailure(target, error);
  } finally {
    await client.connection.close();
  }
}
