/**
 * Which copy a stopped replica returns to (CUT-11, CUT-12, CUT-26). Pure:
 * `activities/steps/rollback-digest.ts` reads both copies and carries the verdict out.
 */
import { otherSide, sideOf, type Loss, type Side } from './losses.ts';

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
  /** The side on which the migration last let a node run; null if it has on neither. */
  readonly ranOn: Side | null;
  /** The sides whose copy may hold writes that the other copy lacks, by a comparison of both. */
  readonly unshared: readonly Side[];
  readonly accepted: readonly Loss[];
}

export type RollbackVerdict =
  /** The source comes back as it is. */
  | { readonly do: 'return' }
  /** The target's state is copied to a fresh instance at the source's paths. */
  | { readonly do: 'copy-back' }
  | { readonly do: 'ask'; readonly choices: readonly Loss[] };

export function rollbackVerdict(findings: RollbackFindings): RollbackVerdict {
  const usual = byCondition(findings);
  if (usual.do === 'ask') return usual;
  const { unshared, accepted } = findings;
  const kept = keptBy(usual);
  const other = otherSide(kept);
  const isAccepted = accepted.includes(`${other}-lost`) || isUsedAsItIs(findings, kept);
  if (!unshared.includes(other) || isAccepted) return usual;
  if (!isUsable(findings, other))
    return { do: 'ask', choices: [`${other}-lost`, ...asItIs(findings, other)] };
  const mayGiveUp = accepted.includes(`${kept}-lost`) || isUsedAsItIs(findings, other);
  if (unshared.includes(kept) && !mayGiveUp)
    return { do: 'ask', choices: ['source-lost', 'target-lost'] };
  return other === 'source' ? { do: 'return' } : copyBack(findings);
}

/** The side whose state the node continues with. */
export function keptBy(verdict: Exclude<RollbackVerdict, { do: 'ask' }>): Side {
  return verdict.do === 'return' ? 'source' : 'target';
}

/** Whether the operator has chosen this copy, and accepted the loss of whatever it lacks. */
export function isUsedAsItIs(findings: RollbackFindings, side: Side): boolean {
  return findings[side].fit === 'doubtful' && isUsable(findings, side);
}

/** The verdict if the copy that is given up has no writes of its own. */
function byCondition(findings: RollbackFindings): RollbackVerdict {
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
