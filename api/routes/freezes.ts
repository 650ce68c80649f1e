/** Freezes. These routes need only the store, so they work while Temporal is down (OPS-21). */
import { freezeEffect } from '../../client/freezes/freeze-effect.ts';
import {
  freezeIdOf,
  liftFreeze,
  plannedFreeze,
  putFreeze,
  storedFreeze,
} from '../../control/freezes/change-freezes.ts';
import { freezeText, liftText, standingAt } from '../../core/migration/freezes.ts';
import {
  createFreezeOperationSchema,
  createFreezeSchema,
  freezeListSchema,
  freezeParamsSchema,
  liftFreezeOperationSchema,
  liftFreezeQuerySchema,
} from '../../schemas/http/freeze.ts';
import { identityOf, principalOf } from '../auth/authentication.ts';
import type { ApiApp, ApiContext } from '../context.ts';
import { operationIdFor } from '../requests/idempotent-changes.ts';

const tags = ['freezes'];

export function addFreezes(app: ApiApp, { store, temporal, changes, metrics }: ApiContext): void {
  metrics.showFreezes(async () =>
    standingAt(await store.freezes.open(), await store.freezes.now()),
  );
  app.get(
    '/v1/freezes',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'List the standing and the coming freezes, oldest first',
        operationId: 'listFreezes',
        response: { 200: freezeListSchema },
      },
    },
    async () => ({ items: await store.freezes.open() }),
  );
  app.post(
    '/v1/freezes',
    {
      config: { role: 'operate' },
      schema: {
        tags,
        summary: 'Keep new work from starting in all clusters, or in some',
        description: 'A node that is stopped already finishes its migration, and starts again.',
        operationId: 'createFreeze',
        body: createFreezeSchema,
        response: { 202: createFreezeOperationSchema },
      },
    },
    async (request, reply) => {
      const id = freezeIdOf(operationIdFor(request));
      const by = identityOf(principalOf(request));
      const freeze = await plannedFreeze(store, request.body, { id, by });
      const run = async () => freezeEffect(store, temporal, await putFreeze(store, freeze), id);
      return changes.take(request, reply, () => ({
        action: 'freeze.create',
        subject: `freeze/${id}`,
        reason: freezeText(freeze),
        audited: freeze.id === id,
        does: { digests: [], run },
      }));
    },
  );
  app.delete(
    '/v1/freezes/:id',
    {
      config: { role: 'operate' },
      schema: {
        tags,
        summary: 'Lift a freeze; only its author may do that without the role approve',
        operationId: 'liftFreeze',
        params: freezeParamsSchema,
        querystring: liftFreezeQuerySchema,
        response: { 202: liftFreezeOperationSchema },
      },
    },
    async (request, reply) => {
      const freeze = await storedFreeze(store, request.params.id);
      return changes.take(request, reply, ({ by }) => ({
        action: 'freeze.lift',
        subject: `freeze/${freeze.id}`,
        reason: liftText(freeze, request.query.reason),
        does: { digests: [], run: () => liftFreeze(store, freeze, by) },
      }));
    },
  );
}
