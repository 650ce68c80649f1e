/** The members of a group take the same writes, so one low disk foretells the next (SPACE-6). */
import { replicaText } from '../../core/ids.ts';
import { lowSpaceRemedy } from '../../core/migration/space-budget.ts';
import { waitFor } from '../shared/actions.ts';
import type { ClusterAction } from './action.ts';
import { membersAt, rolloutOf, type ClusterState } from './state.ts';

/** Null unless the disk of a soaking member is low. */
export function untilRoom(state: ClusterState): ClusterAction | null {
  const { cluster, policy } = rolloutOf(state);
  for (const {
    spec: { member },
    report,
  } of membersAt(state, 'soaking')) {
    const low = report?.lowSpace;
    if (low === undefined) continue;
    const reason = `no other member starts, because on ${member} ${low.reason}`;
    const remedy = lowSpaceRemedy(replicaText({ cluster, member }), { ...policy.replica, ...low });
    return waitFor({ kind: 'health', reason, remedy });
  }
  return null;
}

/** The low-space warnings to append to a wait's reason once no member is left to start. */
export function lowSpaceText(state: ClusterState): string {
  return membersAt(state, 'soaking')
    .map(({ spec, report }) =>
      report?.lowSpace ? `; but on ${spec.member} ${report.lowSpace.reason}` : '',
    )
    .join('');
}
