/** The inventory: the clusters, members and machines that a platform team declares. */
import type { FastifyReply } from 'fastify';
import { z } from 'zod';

import { contradicts, inventoryDifferences } from '../../client/inventory-difference.ts';
import { putInventory } from '../../client/put-inventory.ts';
import { followInventory, planFollowing } from '../../client/schedules/follow-inventory.ts';
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { inventoryChanges } from '../../control/inventory/inventory-changes.ts';
import {
  revisionTag,
  type StoredInventory,
  type StoredInventoryText,
} from '../../control/inventory/inventory-table.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { assert, fail } from '../../core/errors.ts';
import {
  compareInventoryOperationSchema,
  declaredInventorySchema,
  inventoryDifferenceSchema,
  putInventoryOperationSchema,
  putInventoryQuerySchema,
  revisionDifferenceFilterSchema,
  revisionFilterSchema,
  revisionPageSchema,
  revisionParamsSchema,
  storedInventorySchema,
} from '../../schemas/http/inventory.ts';
import { inventorySchema } from '../../schemas/inventory.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { answer, editorOf, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';
import { cursorOf, placeOf } from '../requests/cursor.ts';
import { readInventoryBody } from '../requests/large-bodies.ts';
import { ReadBody } from '../requests/json-body.ts';
import type { GivenInventory } from '../requests/read-inventory.ts';
import { conditionalHeaders, excludedTagsIn, problemAnswer, tagsIn } from '../route-schemas.ts';
import { addInventoryUpdate } from './inventory-update.ts';

const tags = ['inventory'];

export function addInventory(app: ApiApp, context: ApiContext): void {
  addReads(app, context);
  addComparison(app, context);
  addInventoryUpdate(app, context);
  addPut(app, context);
}

function addPut(app: ApiApp, context: ApiContext): void {
  const { store, changes } = context;
  app.put(
    '/v1/inventory',
    {
      // A new inventory can take clusters out of a freeze, so this role must be able to lift any.
      config: { role: 'admin', readBody: readInventoryBody },
      bodyLimit: limits.inventoryBytes,
      schema: {
        tags,
        summary:
          'Replace the current inventory; rollouts in progress keep their pinned configuration',
        description:
          'With dryRun=true, the response only lists the differences. If If-Match is not the ETag of the ' +
          'current inventory, the request fails with 412.',
        operationId: 'putInventory',
        querystring: putInventoryQuerySchema,
        headers: conditionalHeaders,
        body: z.union([inventorySchema, storedInventorySchema, declaredInventorySchema]),
        response: { 202: putInventoryOperationSchema, 412: problemAnswer(412) },
      },
      preSerialization: async (_request, reply, sent) => {
        const revision = (sent as Partial<PutInventoryOperation>).result?.revision ?? null;
        if (revision !== null) void reply.header('etag', revisionTag(revision));
        return sent;
      },
    },
    async (request, reply) => {
      const dryRun = request.query.dryRun === 'true';
      const { remove = '', unfreeze = '' } = request.query;
      const losses = { remove: remove.split(','), unfreeze: unfreeze.split(',') };
      const { content, digest } = givenInventory(request.body);
      const expected = tagsIn(request.headers['if-match']);
      const excluded = excludedTagsIn(request.headers['if-none-match']);
      return changes.take(request, reply, ({ by }) => ({
        action: 'inventory.put',
        subject: 'inventory',
        audited: !dryRun,
        does: {
          digests: [digest],
          run: async () => {
            const { done, content: stored } = await putInventory(
              store,
              (hosts) => context.clients(by).machines.replicas(hosts),
              { content, digest, by, expected, excluded, dryRun, losses },
            );
            // Return early if no schedule follows the inventory, because a large inventory takes
            // seconds to parse.
            if ((await store.schedules.following()).length === 0) return done;
            const editor = editorOf(context, by);
            const schedules = dryRun
              ? await planFollowing(editor, JSON.parse(stored) as DeclaredInventory)
              : await followInventory(editor);
            return { ...done, ...(schedules.length > 0 && { schedules }) };
          },
        },
      }));
    },
  );
}

type PutInventoryOperation = z.infer<typeof putInventoryOperationSchema>;

function givenInventory(body: unknown): GivenInventory {
  assert(body instanceof ReadBody, 'the route reads its body itself');
  return body.value as GivenInventory;
}

/** The maximum number of differences in one response. */
const mostDifferences = 1_000;

function addComparison(app: ApiApp, { store, changes, clients }: ApiContext): void {
  app.post(
    '/v1/inventory/comparisons',
    {
      config: { role: 'operate' },
      schema: {
        tags,
        summary: 'Compare the current inventory with what the machines report; changes nothing',
        operationId: 'compareInventory',
        body: z.strictObject({}),
        response: { 202: compareInventoryOperationSchema },
      },
    },
    async (request, reply) =>
      changes.take(request, reply, ({ by }) => ({
        action: 'inventory.compare',
        subject: 'inventory',
        audited: false,
        does: { digests: [], run: () => compare(by) },
      })),
  );

  async function compare(by: string) {
    const found = await store.inventories.current();
    const { revision, inventory } = present(found, 'the current inventory');
    const members = inventory.clusters.flatMap((cluster) => cluster.members);
    const hosts = [...new Set(members.map(({ host }) => host))].toSorted();
    const asked = await clients(by).machines.replicas(hosts);
    const all = inventoryDifferences(controlPlaneFamilies, inventory, asked);
    const [against, open] = [all.filter(contradicts), all.filter((one) => !contradicts(one))];
    return {
      revision,
      away: asked.filter(({ answer: said }) => said === null).map(({ host }) => host),
      contradictions: against.length,
      differences: [...against, ...open].slice(0, mostDifferences),
    };
  }
}

function addReads(app: ApiApp, { store }: ApiContext): void {
  app.get(
    '/v1/inventory',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get the current inventory, with all defaults',
        operationId: 'getInventory',
        response: { 200: storedInventorySchema, 404: problemAnswer(404) },
      },
    },
    async (_request, reply) => {
      const found = await store.inventories.currentText();
      return sendStored(reply, present(found, 'the current inventory'));
    },
  );
  app.get(
    '/v1/inventory/revisions',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'List the inventory’s revisions with their time and author, newest first',
        operationId: 'listInventoryRevisions',
        querystring: revisionFilterSchema,
        response: { 200: revisionPageSchema },
      },
    },
    async (request) => {
      const { limit, cursor } = request.query;
      const place = placeOf('revisions', cursor);
      const before = place === null ? {} : { before: revisionNumber(place) };
      const items = await store.inventories.history({ limit, ...before });
      const last = items.at(-1);
      const more = items.length === limit && last !== undefined && last.revision > 1;
      return answer({ items, next: more ? cursorOf('revisions', String(last.revision)) : null });
    },
  );
  app.get(
    '/v1/inventory/revisions/:revision',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get one revision of the inventory',
        operationId: 'getInventoryRevision',
        params: revisionParamsSchema,
        response: { 200: storedInventorySchema },
      },
    },
    async (request) => answer(await atRevision(store, request.params.revision)),
  );
  app.get(
    '/v1/inventory/revisions/:revision/difference',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'List the clusters that differ between two revisions',
        operationId: 'diffInventory',
        params: revisionParamsSchema,
        querystring: revisionDifferenceFilterSchema,
        response: { 200: inventoryDifferenceSchema },
      },
    },
    async (request) => {
      const from = await atRevision(store, request.params.revision);
      const { to } = request.query;
      const other =
        to === undefined
          ? present(await store.inventories.current(), 'the current inventory')
          : await atRevision(store, to);
      return answer(inventoryChanges(from.inventory, other.inventory));
    },
  );
}

/** Sends the stored text, because a large inventory takes seconds to parse and serialize. */
function sendStored(reply: FastifyReply, found: StoredInventoryText): FastifyReply {
  const { content, ...revision } = found;
  return reply
    .header('etag', revisionTag(revision))
    .type('application/json')
    .serializer(() => `${JSON.stringify(revision).slice(0, -1)},"inventory":${content}}`)
    .send(revision);
}

async function atRevision(store: ControlStore, revision: number): Promise<StoredInventory> {
  return present(await store.inventories.at(revision), `revision ${revision} of the inventory`);
}

/** Returns what was found. @throws `request.not-found` */
function present<Found>(found: Found | null, what: string): Found {
  if (found === null) throw fail('request.not-found', { path: what });
  return found;
}

/** Parses a revision's number. @throws `request.invalid` */
function revisionNumber(place: string): number {
  const revision = Number(place);
  if (Number.isSafeInteger(revision) && revision >= 1) return revision;
  throw fail('request.invalid', { reason: 'the cursor refers to no revision' });
}
