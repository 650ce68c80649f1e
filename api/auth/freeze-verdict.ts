/** Decides who may create and lift a freeze, by nothing but the store (AUTH-2, OPS-21). */
import type { FastifyRequest } from 'fastify';

import { coverageOf } from '../../control/freezes/freeze-coverage.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { allows, labelsText, type Grant } from '../../core/roles.ts';
import type { CreateFreeze } from '../../schemas/http/freeze.ts';
import { identityOf, principalOf } from './authentication.ts';

export type FreezeVerdict =
  /** `body` replaces that of the request. */
  | { readonly grant: Grant; readonly body?: CreateFreeze }
  | { readonly grant: null; readonly reason: string };

export function isFreezeRoute({ routeOptions }: FastifyRequest): boolean {
  return routeOptions.url?.startsWith('/v1/freezes') === true;
}

export async function freezeVerdict(
  store: ControlStore,
  request: FastifyRequest,
): Promise<FreezeVerdict> {
  const principal = principalOf(request);
  const grants = principal.grants
    .filter(({ role }) => allows(role, 'operate'))
    .toSorted((a, b) => Number(a.labels !== null) - Number(b.labels !== null));
  if (request.method === 'POST') return toCreate(store, grants, request.body as CreateFreeze);
  const freeze = await store.freezes.get((request.params as { readonly id: string }).id);
  // The route itself refuses an unknown freeze.
  const isOwn = freeze === null || freeze.by === identityOf(principal);
  const grant = grants.find(
    ({ role, labels }) => isOwn || (labels === null && allows(role, 'approve')),
  );
  return grant === undefined ? { grant: null, reason: `its author is ${freeze?.by}` } : { grant };
}

async function toCreate(
  store: ControlStore,
  grants: readonly Grant[],
  body: CreateFreeze,
): Promise<FreezeVerdict> {
  const { cluster = null, labels = null } = body;
  let reason = 'it would cover the clusters of every team';
  for (const grant of grants) {
    if (grant.labels === null) return { grant };
    if (cluster === null && labels === null) continue;
    const coverage = await coverageOf(store);
    const own = new Set(coverage.named({ cluster: null, labels: grant.labels }));
    const named = cluster === null ? coverage.named({ cluster, labels }) : [cluster];
    const other = named.find((name) => !own.has(name));
    // With the grant's labels, the freeze does not cover another team's later cluster either.
    const narrowed = labels && named.length > 0 && { labels: { ...labels, ...grant.labels } };
    if (other === undefined) return { grant, body: { ...body, ...narrowed } };
    reason = `the stored inventory does not have cluster ${other} with the labels ${labelsText(grant.labels)}`;
  }
  return { grant: null, reason };
}
