/** Decides which of the machines that have left a cluster lose their keys (ENROLL-7). */
import type { DepartedMachine } from '../../control/inventory/enrollment-record.ts';
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { departedAdvice, oldDiskNote } from './advice.ts';
import type { Control } from './plan.ts';

export interface KeyUsers extends Pick<Control, 'agentsOf'> {
  /** As it is after this run. */
  readonly inventory: DeclaredInventory;
  /** Reads the machines of each open run, by its workflow id; null if a run does not tell. */
  readonly openRuns: () => Promise<ReadonlyMap<string, readonly string[] | null>>;
}

export async function planRevocations(
  cluster: string,
  departed: readonly DepartedMachine[],
  { inventory, agentsOf, openRuns }: KeyUsers,
): Promise<{ revoked: DepartedMachine[]; notes: string[] }> {
  let runs: ReturnType<typeof openRuns> | undefined;
  async function whyKept({ host, isReplaced }: DepartedMachine): Promise<string | null> {
    const other = inventory.clusters.find(({ members }) =>
      members.some((one) => one.host === host),
    );
    if (other !== undefined) return `it is a machine of ${other.cluster}.`;
    if (!isReplaced)
      return `no server is known to have replaced it, and it may return. ${departedAdvice(cluster, host)}`;
    if ((await agentsOf(host, { asks: true })).length > 0)
      return 'its agent has run within the last 90 s. A later run revokes it once that agent is silent.';
    for (const [id, hosts] of await (runs ??= openRuns()))
      if (hosts?.includes(host) !== false)
        return `the open run ${id} ${hosts === null ? 'may name' : 'names'} it. A later run of this command revokes it.`;
    return null;
  }
  const reasons = await Promise.all(departed.map(whyKept));
  return {
    revoked: departed.filter((_, i) => reasons[i] === null),
    notes: departed.map(({ host }, i) =>
      reasons[i] === null
        ? `The key of ${host} is revoked, because that machine was replaced and its agent is silent; ${oldDiskNote}.`
        : `The disk of ${host} still has the agents’ token. That machine keeps its key, because ${reasons[i]}`,
    ),
  };
}
