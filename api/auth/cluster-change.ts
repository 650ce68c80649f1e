/**
 * Tells from its route which cluster a request would change. A route that is not named here takes
 * no limited caller.
 */
import type { FastifyRequest } from 'fastify';

import type { StartMigration } from '../../schemas/http/migration.ts';
import type { StartCluster } from '../../schemas/http/rollout.ts';
import { operationIdFor } from '../requests/idempotent-changes.ts';
import { migrationIdOf } from '../requests/migration-input.ts';
import { rolloutIdFor } from '../requests/rollout-input.ts';

interface Named {
  readonly cluster: string;
  /** `start`, also for a plan, or the last word of the URL. */
  readonly request: string;
}

export interface MigrationStart extends Named {
  readonly kind: 'start-migration';
  readonly member: string;
  readonly body: StartMigration & { readonly migrationId: string };
}

export interface RolloutStart extends Named {
  readonly kind: 'start-rollout';
  readonly body: StartCluster & { readonly rolloutId: string };
}

export interface MigrationSteering extends Named {
  readonly kind: 'steer-migration';
  readonly member: string;
  readonly body: { readonly host?: string };
}

export interface RolloutSteering extends Named {
  readonly kind: 'steer-rollout';
  readonly body: { readonly member?: string | null };
}

export type ClusterChange = MigrationStart | RolloutStart | MigrationSteering | RolloutSteering;

const routes: readonly (readonly [RegExp, ClusterChange['kind']])[] = [
  [/^POST \/v1\/(migrations|plans)$/, 'start-migration'],
  [/^POST \/v1\/clusters$/, 'start-rollout'],
  [/^POST \/v1\/migrations\/:cluster\/:member\/[a-z-]+$/, 'steer-migration'],
  [/^POST \/v1\/clusters\/:cluster\/[a-z-]+$/, 'steer-rollout'],
];

export function changeKindOf(request: FastifyRequest): ClusterChange['kind'] | null {
  const route = `${request.method} ${request.routeOptions.url ?? ''}`;
  return routes.find(([pattern]) => pattern.test(route))?.[1] ?? null;
}

/** @param request one whose parameters and body have passed their schemas */
export function clusterChangeOf(request: FastifyRequest): ClusterChange | null {
  const kind = changeKindOf(request);
  if (kind === null) return null;
  if (kind === 'start-migration') {
    const body = request.body as StartMigration;
    const migrationId = migrationIdOf(body, operationIdFor(request));
    return { kind, ...body.replica, request: 'start', body: { ...body, migrationId } };
  }
  if (kind === 'start-rollout') {
    const body = request.body as StartCluster;
    const rolloutId = rolloutIdFor(body, operationIdFor(request));
    return { kind, cluster: body.cluster, request: 'start', body: { ...body, rolloutId } };
  }
  const name = request.routeOptions.url?.split('/').at(-1);
  const { params, body } = request;
  return { kind, ...(params as object), request: name, body: body ?? {} } as ClusterChange;
}
