/** With `dev` there is one inventory: its API and web page show the file that commands follow. */
import { randomUUID } from 'node:crypto';

import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { devBeside } from '../../worker/dev/dev-discovery.ts';
import { identity } from '../connection/identity.ts';
import { targetOf, type TemporalOptions } from './temporal-address.ts';

/** Makes this the current inventory of the local `dev`, if one serves the command's address. */
export async function shareWithDev(
  inventory: DeclaredInventory,
  options: TemporalOptions,
): Promise<void> {
  const dev = devBeside(targetOf(options).address);
  if (dev === null) return;
  const [{ withControlStore }, { inventoryDigest }] = await Promise.all([
    import('./control-store-options.ts'),
    import('../../control/inventory/inventory-table.ts'),
  ]);
  const { controlDir, postgres } = dev;
  const digest = inventoryDigest(canonicalJson(inventory));
  await withControlStore({ controlDir }, { create: false, postgres }, async (store) => {
    const [present] = await store.inventories.history({ limit: 1 });
    if (present?.digest === digest) return;
    const by = identity();
    const line = { action: 'inventory.put', subject: 'inventory', reason: 'the file of a command' };
    await store.audit.append({ id: randomUUID(), by, ...line, digests: [digest] });
    await store.inventories.put(inventory, by);
  });
}
