/** What a rollback does about the writes that only one of its copies holds (CUT-26). */
import { otherSide, sideOf, type Side } from '../../../core/migration/losses.ts';
import {
  isUsedAsItIs,
  keptBy,
  rollbackVerdict,
  type RollbackFindings,
  type RollbackVerdict,
} from '../../../core/migration/rollback-verdict.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import {
  hasAccepted,
  recordedOutline,
} from '../../../storage/binding/migration/migration-history.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import { inspect } from '../../step-runner/step-locations.ts';
import type { Step } from '../../step-runner/step.ts';
import type { Examined } from './examine-copies.ts';
import { isFoundTag } from './other-copies.ts';
import { undecidedRivals, type Rival } from './rivals.ts';
import { wasFoundUnfenced } from './source-writes.ts';

/** By the side that would be kept. */
type Rivals = Readonly<Record<Side, readonly Rival[]>>;

export async function rivalsOfBoth(
  step: Step,
  both: Readonly<Record<Side, Examined>>,
): Promise<Rivals> {
  // Only its outline says that such a source continues the proven state.
  const wasFound =
    both.source.fit === 'ahead' &&
    (isFoundTag(copiesOf(step.guard.migration).original.tag) ||
      (await wasFoundUnfenced(inspect(step), 'source')));
  const against = async (kept: Side): Promise<Rival[]> => {
    const { fit } = both[otherSide(kept)];
    const isSettled = fit === 'proven' && !(kept === 'source' && wasFound);
    const comparesEntries = fit !== 'lost' && !isSettled;
    const rivals = await undecidedRivals(inspect(step), { kept, comparesEntries });
    return rivals.filter(({ isOwn }) => !(isOwn && isSettled));
  };
  return { source: await against('source'), target: await against('target') };
}

/** Adds a question about the directories that were found at the paths, beside the two copies. */
export function verdictWithRivals(findings: RollbackFindings, rivals: Rivals): RollbackVerdict {
  const verdict = rollbackVerdict(findings);
  if (verdict.do === 'ask') return verdict;
  const kept = keptBy(verdict);
  const { accepted, unshared } = findings;
  const hasChosen = isUsedAsItIs(findings, kept) || (unshared.length > 1 && accepted.length > 0);
  const open = rivals[kept].find(
    ({ isOwn, side }) => !isOwn && !accepted.some((loss) => sideOf(loss) === side),
  );
  return open === undefined || hasChosen ? verdict : { do: 'ask', choices: [`${open.side}-lost`] };
}

/** What the side's disk holds. A rival's finding includes its state. */
export function described({ found }: Examined, side: Side, rivals: readonly Rival[]): string[] {
  const here = rivals.filter((rival) => rival.side === side);
  const isReplaced = here.some(({ isOwn }) => isOwn);
  return [...(isReplaced ? found.slice(0, -1) : found), ...here.slice(0, 2).map((it) => it.found)];
}

/** The tag of directories, found at the source's paths, on which the node has written further. */
export function successorOf(step: Step, source: Examined, rivals: readonly Rival[]): string | null {
  const { migration } = step.guard;
  const least = source.fit === 'ahead' ? source.outline : recordedOutline(migration, 'source');
  if (least === null || isInPlace(migration) || hasAccepted(migration, 'source-lost')) return null;
  const successor = rivals.find(
    ({ side, isOwn, outline }) => side === 'source' && !isOwn && outline && isAhead(outline, least),
  );
  return successor?.tag ?? null;
}
