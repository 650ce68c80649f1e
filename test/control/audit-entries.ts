/** Lines for the audit log. */
import type { ControlStore } from '../../control/store/control-store.ts';

export const entry = (id: string, more: object = {}) => ({
  id,
  by: 'alice',
  action: 'start',
  subject: 'cluster/kv',
  reason: 'because',
  digests: ['d1', 'd2'],
  ...more,
});

export async function appendMany(store: ControlStore, count: number, from = 0): Promise<void> {
  for (let i = from; i < from + count; i += 1) await store.audit.append(entry(`e${i}`));
}
