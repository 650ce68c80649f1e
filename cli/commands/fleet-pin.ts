/** `quorumshift fleet pin`: stores a pinned configuration again, if the files match its digest. */
import { randomUUID } from 'node:crypto';

import { pinnedNames } from '../../client/temporal/pinned-names.ts';
import { pinnedOf } from '../../control/rollouts/pinned-configuration-table.ts';
import { fail } from '../../core/errors.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { identity } from '../connection/identity.ts';
import { selectionOf, type SelectionOptions } from '../options/cluster-selection.ts';
import { withControlStore } from '../options/control-store-options.ts';
import { withRollouts, type RolloutInputOptions } from '../options/rollout-input.ts';
import { withTemporal } from '../options/temporal-options.ts';
import { print, type OutputFormat } from '../text/output.ts';

export async function pin(
  fleet: string,
  options: RolloutInputOptions & SelectionOptions & { readonly output: OutputFormat },
): Promise<void> {
  if (options.inventory === undefined) {
    throw fail('usage.invalid', {
      reason: '"fleet pin" needs --inventory, and does not use the API',
    });
  }
  const direct = { ...options, api: '' };
  const given = await withRollouts(direct, selectionOf(options), async (_, rollouts) => rollouts);
  const names = await withTemporal(options, ({ client }) => pinnedNames(client, fleet));
  if (names.length === 0) throw fail('rollout.not-found', { subject: `fleet ${fleet}` });
  const matching = names.flatMap(({ of, snapshot, rolloutId, requestedBy }) => {
    const rollouts = given.map((one) => ({ ...one, rolloutId, requestedBy }));
    return pinnedOf(rollouts).digest === snapshot ? [{ of, snapshot, rollouts }] : [];
  });
  if (matching.length === 0) {
    throw fail('snapshot.differs', { fleet, followers: names.map(({ of }) => of).join(', ') });
  }
  await withControlStore(options, { create: false }, async (store) => {
    for (const { of, snapshot, rollouts } of matching) {
      const line = { by: identity(), action: 'fleet.pin', subject: fleetWorkflowId(fleet) };
      await store.audit.append({ id: randomUUID(), ...line, reason: of, digests: [snapshot] });
      await store.snapshots.put(rollouts);
      const text = `stored pinned configuration ${snapshot} of ${of}`;
      print(options.output, { t: 'pinned', fleet, of, snapshot }, () => text);
    }
  });
}
