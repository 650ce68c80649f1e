/** The web page of a `migrate`, with a token that is valid for as long as the command runs. */
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import type { ControlConfig } from '../../schemas/control-config.ts';
import type { TemporalTarget } from '../../worker/temporal/temporal-connection.ts';
import { serveApi } from '../commands/api.ts';
import { processToken } from '../commands/token.ts';
import { identity } from '../connection/identity.ts';

interface OwnPage {
  readonly address: string;
  show(inventory: DeclaredInventory): Promise<unknown>;
  close(): Promise<void>;
}

export async function servePage(
  target: TemporalTarget,
  control: ControlConfig,
  logFile: string,
): Promise<OwnPage> {
  const api = await serveApi(target, control, logFile);
  const reason = 'for the web page, while migrate runs';
  const token = await processToken(api.store, { name: 'migrate-page', role: 'admin', reason });
  return {
    address: `${api.url}/#token=${token.secret}`,
    show: (inventory) => api.store.inventories.put(inventory, identity()),
    close: async () => {
      try {
        await token.revoke();
      } finally {
        await api.close().catch(() => {});
      }
    },
  };
}
