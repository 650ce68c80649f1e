/**
 * A fleet's signed order names its clusters only by a hash. Agents also need the proof that this
 * cluster is one of them, which the store worker computes (control/signing/membership.ts).
 */
import { condition } from '@temporalio/workflow';

import { untilStored } from '../shared/audit-log.ts';
import { addSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { lacksMembership, membershipName, type ClusterState } from './state.ts';

/** Runs outside the loop, because the order may arrive late, and a rollback must not wait. */
export async function readMembership(state: ClusterState): Promise<void> {
  const { rollout } = state.request;
  if (rollout.kind === 'given') return;
  await condition(() => lacksMembership(state));
  const { snapshot, cluster } = rollout;
  const text = await untilStored(state, () => storeCalls().readMembership({ snapshot, cluster }));
  addSigned(state, { [membershipName]: text });
  state.news += 1;
}
