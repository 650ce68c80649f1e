/** Asks machines for their replicas, through the API or through Temporal. */
import type { AskMachines } from '../../client/put-inventory.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';

export async function askMachines(
  options: ConnectionOptions,
  hosts: string[],
): ReturnType<AskMachines> {
  const plane = byApi(options);
  if (plane !== null) return plane.replicas(hosts);
  const [{ withTemporal }, { MachineClient }] = await Promise.all([
    import('./temporal-options.ts'),
    import('../../client/temporal/machine-client.ts'),
  ]);
  return withTemporal(options, ({ client }) => new MachineClient(client).replicas(hosts));
}
