/** Whether a cluster takes no writes while one of its members is stopped. Pure. */
import type { GroupHealth } from './quorum.ts';
import { groupSize } from './stop-verdict.ts';

/** `quorum`: for the whole stop. `election`: until the others have elected a new leader. */
export type NoWrites = 'quorum' | 'election';

/** Null if the stop costs no writes, or if the member has not reported its group. */
export function noWritesOf(group: GroupHealth | null, member: string): NoWrites | null {
  const { raft } = group?.members.find((one) => one.member === member) ?? {};
  if (raft == null || raft.role === 'learner') return null;
  if ([1, 2].includes(groupSize(raft))) return 'quorum';
  return raft.role === 'leader' ? 'election' : null;
}
