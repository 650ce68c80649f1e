/** A real control store, beside a Temporal server that has no worker and describes no workflow. */
import type { Client } from '@temporalio/client';
import { defaultPayloadConverter, WorkflowNotFoundError } from '@temporalio/common';

import type { ControlStore } from '../../control/store/control-store.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { KeptRun } from '../../schemas/checkpoint/kept-run.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { auditFact } from '../control/open-store.ts';

/** @param fleets the pinned configurations of the fleets that the server lists */
export function temporalWith(fleets: { running?: string; closed?: string } = {}): Client {
  const workflowService = {
    describeTaskQueue: async () => ({ pollers: [] }),
    listWorkflowExecutions: async ({ query }: { query: string }) => ({
      executions: [
        query.includes('CloseTime IS NOT NULL') ? undefined : fleets.running,
        query.includes('CloseTime IS NULL') ? undefined : fleets.closed,
      ]
        .filter((snapshot) => snapshot !== undefined && query.includes("'migrateFleet'"))
        .map((snapshot) => ({
          memo: { fields: { snapshot: defaultPayloadConverter.toPayload(snapshot) } },
        })),
    }),
  };
  const client: unknown = {
    options: { namespace: 'default' },
    connection: { workflowService },
    workflowService,
    workflow: {
      getHandle: (id: string) => ({
        describe: () => Promise.reject(new WorkflowNotFoundError('not found', id, undefined)),
      }),
    },
  };
  return client as Client;
}

/** Stores what the workflow of `cluster/<name>` or `fleet/<name>` stores when it starts. */
export async function storeStart(
  store: ControlStore,
  subject: string,
  { input, signed = {} }: { readonly input: ClusterRollout; readonly signed?: SignedOrders },
): Promise<void> {
  const { rolloutId: id } = input;
  const [kind, fleet = ''] = subject.split('/');
  const common = {
    checkpoint: 1 as const,
    signed,
    site: { allow: [] },
    bytesPerSecond: null,
    rollback: null,
    skipped: [],
  };
  const run: KeptRun =
    kind === 'fleet'
      ? { ...common, kind, isLimitRemoved: false, begunWaves: 0, rollingBack: [] }
      : {
          ...common,
          kind: 'cluster',
          input,
          snapshot: null,
          coordinator: null,
          deadlineAtMs: null,
          isVerified: true,
          isAmended: false,
          isThrottledAlone: false,
          isMoving: true,
          hasAbandon: false,
          approvedBy: null,
          rollbacks: [],
        };
  if (kind === 'fleet')
    await store.rollouts.open({
      fleet,
      rolloutId: id,
      snapshot: await store.snapshots.put([input]),
    });
  await store.audit.append({ ...auditFact(`${subject}/${id}/start`), subject });
  const { version = 0 } = (await store.runs.get({ subject, id })) ?? {};
  await store.runs.put({ subject, id, version: version + 1, run });
}
