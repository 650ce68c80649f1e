/**
 * Which copy a stopped replica returns to (CUT-11, CUT-12). Pure:
 * `activities/steps/rollback-digest.ts` reads both copies and carries the verdict out.
 */
import { sideOf, type Loss, type Side } from './losses.ts';

export interface CopyFinding {
  /**
   * `proven`: it holds the proven state. `ahead`: a node has written to it, and it has lost
   * nothing. `doubtful`: it can be read, but may have lost something. `lost`: it cannot be read.
   */
  readonly fit: 'proven' | 'ahead' | 'doubtful' | 'lost';
  /** One of its locations is not recognised. */
  readonly isMissing: boolean;
}

export interface RollbackFindings extends Readonly<Record<Side, CopyFinding>> {
  /** The side that may hold writes that the other lacks; null if no node could run on either. */
  readonly ranOn: Side | null;
  readonly accepted: readonly Loss[];
}

export type RollbackVerdict =
  /** The source comes back as it is. */
  | { readonly do: 'return' }
  /** The target's state is copied to a fresh instance at the source's paths. */
  | { readonly do: 'copy-back' }
  | { readonly do: 'ask'; readonly choices: readonly Loss[] };

export function rollbackVerdict(findings: RollbackFindings): RollbackVerdict {
  const { source, target, ranOn, accepted } = findings;
  if (ranOn !== null && !isUsable(findings, ranOn) && !accepted.includes(`${ranOn}-lost`)) {
    const hasOther = (ranOn === 'target' ? source : target).fit !== 'lost';
    const without: Loss[] = hasOther ? [`${ranOn}-lost`] : [];
    return { do: 'ask', choices: [...without, ...asItIs(findings, ranOn)] };
  }
  if (ranOn === 'target' && isUsable(findings, 'target')) {
    // A restored record or a lost fence hides that the node has run on the source since.
    const hasMovedOn = source.fit === 'ahead' && !accepted.includes('source-lost');
    const hasAll = target.fit === 'proven' && (source.fit === 'proven' || hasMovedOn);
    return hasAll ? { do: 'return' } : copyBack(findings);
  }
  if (isUsable(findings, 'source')) return { do: 'return' };
  if (isUsable(findings, 'target')) return copyBack(findings);
  return { do: 'ask', choices: [...asItIs(findings, 'source'), ...asItIs(findings, 'target')] };
}

function isUsable(findings: RollbackFindings, side: Side): boolean {
  const { fit } = findings[side];
  if (fit === 'doubtful') return findings.accepted.includes(`${side}-behind`);
  return fit !== 'lost';
}

function asItIs(findings: RollbackFindings, side: Side): Loss[] {
  return findings[side].fit === 'doubtful' ? [`${side}-behind`] : [];
}

function copyBack(findings: RollbackFindings): RollbackVerdict {
  const { source, accepted, ranOn } = findings;
  const instead = ranOn === 'target' ? [] : asItIs(findings, 'source');
  const mayWrite = !source.isMissing || accepted.some((loss) => sideOf(loss) === 'source');
  return mayWrite ? { do: 'copy-back' } : { do: 'ask', choices: ['source-lost', ...instead] };
}
