/** Receives a sign of life of a replica's workflow (AVAIL-6). */
import { readLocalPause } from '../../storage/binding/migration/local-pause.ts';
import { recoveredBy, rescuer } from '../../storage/binding/migration/operator-recovery.ts';
import { readContact, writeContact } from '../../storage/binding/migration/rescue-terms.ts';
import { checkAddressee, recordStore, type AgentContext } from '../agent-context.ts';
import type { KeepAliveAnswer, KeepAliveRequest } from '../messages/migration.ts';

/** It needs no signed order, because neither a pause nor the rollback of a stopped node does. */
export async function keepAlive(
  context: AgentContext,
  request: KeepAliveRequest,
): Promise<KeepAliveAnswer> {
  checkAddressee(context, request);
  const store = recordStore(context, request);
  const record = await store.read();
  if (record === null) return {};
  const { migrationId, step = record.token.step } = request;
  // A machine that went back in time has a lower lease than its workflow.
  const lease = Math.min(request.lease ?? Infinity, record.lease);
  const { migration } = record;
  if (migration?.id !== migrationId) return lease < record.lease ? { isTaken: true } : {};
  const last = await readContact(store, migrationId).catch(() => null);
  // The late call of a workflow that was replaced must not speak for the new one.
  if (lease >= (last?.lease ?? 0)) await writeContact(store, { ...request, lease, step });
  const localPause = await readLocalPause(store, record);
  const isTaken = recoveredBy(migration.claim) === rescuer;
  return { ...(localPause && { localPause }), ...(isTaken && { isTaken }) };
}
