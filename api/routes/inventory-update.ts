/** Writes the members' current locations into the current inventory. */
import { presentSources } from '../../client/current-sources.ts';
import { followInventory } from '../../client/schedules/follow-inventory.ts';
import { inventoryDigest, revisionTag } from '../../control/inventory/inventory-table.ts';
import { relocated } from '../../control/inventory/relocations.ts';
import { selectClusters, type Selection } from '../../control/rollouts/rollout-input.ts';
import { fail } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import {
  updateInventoryOperationSchema,
  updateInventorySchema,
} from '../../schemas/http/inventory.ts';
import { dryRunSchema } from '../../schemas/http/paging.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { editorOf, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';

export function addInventoryUpdate(app: ApiApp, context: ApiContext): void {
  app.post(
    '/v1/inventory/updates',
    {
      config: { role: 'admin' },
      bodyLimit: limits.selectionBytes,
      schema: {
        tags: ['inventory'],
        summary: 'Write the locations that the machines report into the current inventory',
        description: 'With dryRun=true, the response only lists the members that have moved.',
        operationId: 'updateInventory',
        querystring: dryRunSchema,
        body: updateInventorySchema,
        response: { 202: updateInventoryOperationSchema },
      },
    },
    async (request, reply) => {
      const dryRun = request.query.dryRun === 'true';
      const { selection } = request.body;
      return context.changes.take(request, reply, ({ by }) => ({
        action: 'inventory.update',
        subject: 'inventory',
        audited: !dryRun,
        does: { digests: [], run: () => update(context, { selection, by, dryRun }) },
      }));
    },
  );
}

/** @throws `inventory.changed` if it was replaced while the machines were asked */
async function update(
  context: ApiContext,
  given: { readonly selection: Selection; readonly by: string; readonly dryRun: boolean },
) {
  const { store, clients } = context;
  const { selection, by, dryRun } = given;
  const before = await store.inventories.current();
  if (before === null) throw fail('request.not-found', { path: 'the current inventory' });
  const selected = selectClusters(before.inventory, selection);
  const hosts = new Set(
    selected.clusters.flatMap(({ members }) => members.map(({ host }) => host)),
  );
  const asked = await clients(by).machines.replicas([...hosts].toSorted());
  const present = presentSources(families, selected, asked);
  if (dryRun || present.moved.length === 0) return { revision: null, ...present };
  const content = canonicalJson(relocated(before.inventory, present.moved));
  const replacement = { content, digest: inventoryDigest(content), by, dryRun };
  const expected = [revisionTag(before)];
  const { revision } = await store.inventories.replace({ ...replacement, expected });
  const schedules = await followInventory(editorOf(context, by));
  return { revision, ...present, ...(schedules.length > 0 && { schedules }) };
}
