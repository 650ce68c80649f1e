/** Keeps a hold in this machine's control store, if nothing else can take the hold (OPS-20). */
import { randomUUID } from 'node:crypto';

import type { RunSubject } from '../../client/run-names.ts';
import type { OpenStore } from '../../client/temporal/temporal-sources.ts';
import { hasCode } from '../../core/errors.ts';
import type { Hold } from '../../core/decisions/decision.ts';
import type { Accepted } from '../../workflows/messages.ts';
import type { ControlStoreOptions } from '../options/control-store-options.ts';
import { identity } from './identity.ts';

/** The store is loaded only when it is needed. */
export function localStore(options: ControlStoreOptions): OpenStore {
  return async () => {
    const [{ storeLocationOf }, { openControlStore }, { storeReader }] = await Promise.all([
      import('../options/control-store-options.ts'),
      import('../../control/store/control-store.ts'),
      import('../../client/resume/store-reader.ts'),
    ]);
    // Most machines have no store, and the answer then says that nothing was kept.
    const store = await storeLocationOf(options)
      .then((location) => openControlStore({ ...location, create: false }))
      .catch(() => null);
    return store && { ...storeReader(store), close: () => store.close() };
  };
}

interface HoldOptions extends ControlStoreOptions {
  readonly api?: string;
  readonly reason?: string | undefined;
}

/**
 * Handles the failure of a command that could not even connect to Temporal.
 * @throws `hold.kept`, `hold.not-on-machine`, and otherwise the failure
 */
export async function keepWithoutTemporal(
  failure: unknown,
  { subject, kind }: { readonly subject: RunSubject; readonly kind: Hold['kind'] },
  options: HoldOptions,
): Promise<Accepted> {
  const isDirect = (options.api ?? '') === '';
  const store =
    isDirect && hasCode(failure, 'temporal.unavailable') && (await localStore(options)());
  if (!store) throw failure;
  try {
    const { holdWithoutTemporal } = await import('../../client/resume/hold-run.ts');
    const request = {
      kind,
      by: identity(),
      reason: options.reason ?? '',
      operationId: randomUUID(),
    };
    const keep = async (asked: Parameters<NonNullable<typeof store.keepHold>>[0]) =>
      (await store.keepHold?.(asked).catch(() => null)) ?? null;
    return await holdWithoutTemporal({ ...store, keep }, subject, { request, failure });
  } finally {
    await store.close();
  }
}
