/** Which of a group's servers do not serve, as a notification begins (OPS-18). Pure. */
import { isNodeDown, isPhase } from '../phases.ts';
import type { SeenMember } from '../raft/quorum.ts';
import { isSameRaftId } from '../raft/raft-id.ts';

export interface SeenServer extends SeenMember {
  /** Its agent does not answer. */
  readonly isAway: boolean;
  /** As its migration has last reported; absent unless that has stopped the node. */
  readonly stop?: { readonly sinceMs: number | null; readonly isDown: boolean } | undefined;
}

export interface Outage {
  /** The members that are down, sealed or silent. */
  readonly members: readonly string[];
  /** Those of them that a migration has stopped. */
  readonly stopped: readonly string[];
  /** One clause for each of them. */
  readonly texts: readonly string[];
  /** The members that were deleted or given up. */
  readonly left: readonly string[];
  /** Null if no member reports the group. */
  readonly voters: string | null;
}

export const noOutage: Outage = { members: [], stopped: [], texts: [], left: [], voters: null };

export function outageIn(cluster: string, servers: readonly SeenServer[]): Outage {
  const peers = servers.flatMap(({ raft }) => raft?.members ?? []);
  const ratings = (id: string): (boolean | undefined)[] =>
    peers.filter(({ raftId }) => isSameRaftId(raftId, id)).map(({ healthy }) => healthy);
  const out = servers.flatMap((server) => {
    const isRatedWell = server.isAway && ratings(server.raftId).includes(true);
    const condition = isRatedWell ? null : conditionOf(server);
    return condition === null ? [] : { ...server, condition };
  });
  const texts = out.map(({ member, condition, stop }) => {
    const sinceMs = condition === 'is down' ? stop?.sinceMs : null;
    const since =
      sinceMs == null ? '' : ` since ${new Date(sinceMs).toISOString().slice(11, 16)} UTC`;
    return `${member} ${condition}${since}`;
  });
  const listed = [...new Set(peers.filter(({ voter }) => voter).map(({ raftId }) => raftId))];
  const isAmong = (some: readonly SeenServer[], id: string): boolean =>
    some.some(({ raftId }) => isSameRaftId(raftId, id));
  // Autopilot's rating of a server that has just returned is late.
  const answering = servers.filter(({ raft }) => raft !== null);
  const serving = listed.filter(
    (id) => isAmong(answering, id) || (!isAmong(out, id) && !ratings(id).includes(false)),
  );
  // Autopilot drops a server that is down, which is still missed unless it has a successor.
  const dropped = out.filter(({ raftId }) => ratings(raftId).length === 0);
  const total = Math.max(listed.length, Math.min(servers.length, listed.length + dropped.length));
  const isUncertain = out.some(({ condition }) => condition === 'does not answer');
  const count = `${isUncertain && serving.length < total ? 'at least ' : ''}${serving.length}`;
  const voters = listed.length === 0 ? null : `${cluster} has ${count} of ${total} voters`;
  const left = servers.flatMap(({ member, isDeleted }) => (isDeleted ? member : []));
  const stopped = out.flatMap(({ member, stop }) => (stop ? member : []));
  return { members: out.map(({ member }) => member), stopped, texts, left, voters };
}

function conditionOf(server: SeenServer): 'is down' | 'is sealed' | 'does not answer' | null {
  const { raft, absence, isAway, isDeleted, halfWay, hasAdapter, stop } = server;
  if (raft !== null || isDeleted) return null;
  if (absence === 'sealed') return 'is sealed';
  if (isAway) return stop?.isDown === true ? 'is down' : 'does not answer';
  const phase = halfWay !== null && isPhase(halfWay) ? halfWay : null;
  const isStopped = stop !== undefined && isNodeDown('stopped', phase);
  if (absence === 'no-process' || isStopped) return 'is down';
  if (hasAdapter === false) return null;
  return stop === undefined ? 'does not answer' : 'is down';
}
