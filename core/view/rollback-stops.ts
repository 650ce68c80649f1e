/** Which serving nodes a rollback would stop, by the statuses of their migrations. Pure. */
import { phases, rollbackStart, type Position } from '../phases.ts';
import { listText } from '../situation/sentences.ts';

/**
 * Whether a rollback would stop a serving node. Before the cutover, the node either is down already
 * or keeps running. A live migration never stops its node.
 */
export function stopsToRollBack(position: Position): boolean {
  const isServing = ['started', 'settled'].includes(phases[position.phase].node);
  return isServing && rollbackStart(position) === 'rollback-stop';
}

/** @param unknown the runs that have not answered */
export function rollbackStopsText(stops: readonly string[], unknown: readonly string[]): string {
  const known =
    stops.length === 0
      ? 'stops no serving node'
      : `stops and restarts ${stops.length === 1 ? 'this serving node' : 'these serving nodes, one of a cluster at a time'}: ${stops.join(', ')}`;
  if (unknown.length === 0) return `the rollback ${known}`;
  const silent = `it is not known which nodes the rollback stops in ${listText(unknown)}`;
  return stops.length === 0 ? silent : `the rollback ${known}; ${silent}`;
}
