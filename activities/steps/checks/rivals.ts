/**
 * Reads the copies that a step of a stopped migration would leave behind, and finds those with
 * writes that the kept copy lacks (CUT-26). The node may be running, so no lock is taken.
 */
import { sides, type Side } from '../../../core/migration/losses.ts';
import { commonFactsOf, type StepFacts } from '../../../core/migration/step-facts.ts';
import { instanceText } from '../../../core/text/instance-text.ts';
import { unlessFailing } from '../../../storage/binding/locations/location-marker.ts';
import { copyOn, type Migration } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import { copiedRanges } from '../../../storage/binding/migration/earlier-records.ts';
import {
  copiedOutline,
  recordedOutline,
  resultsOf,
} from '../../../storage/binding/migration/migration-history.ts';
import {
  outlineOf,
  outlineText,
  regression,
  type StateOutline,
} from '../../../storage/binding/migration/state-outline.ts';
import {
  unsharedWrites,
  type UnsharedWrites,
} from '../../../storage/binding/migration/unshared-writes.ts';
import type { Instance, InstanceUris } from '../../../storage/contracts.ts';
import type { AgentContext } from '../../agent-context.ts';
import { locationDoubt, readingText, type Inspection } from './copy-findings.ts';
import { otherCopies, type OtherCopy } from './other-copies.ts';
import { asDamage, locate, peek, readOutline } from './read-copy.ts';
import { noteOffer, wasAnswered } from './shown-writes.ts';

/** A copy that holds, or may hold, writes that the kept copy lacks. */
export interface Rival extends Pick<OtherCopy, 'side' | 'tag' | 'isOwn'> {
  /** Null if the copy cannot be read. */
  readonly outline: StateOutline | null;
  /** Tells an operator where the copy is, and what it holds. */
  readonly found: string;
  /** An earlier step has recorded that the operator gave up a copy in this state. */
  readonly isGivenUp: boolean;
}

export interface Choice {
  readonly kept: Side;
  /**
   * Set if the other side's own copy was just read and has changed. Its entries are then compared,
   * because its outline cannot be trusted.
   */
  readonly comparesEntries?: boolean;
}

export async function rivalsOf(inspection: Inspection, choice: Choice): Promise<Rival[]> {
  const { migration } = inspection;
  // Before the first `copy` step, only the source has held the node's state.
  if (resultsOf(migration, 'copy').length === 0) return [];
  const givenUp = migration.results.flatMap((it) => commonFactsOf(it).givenUp?.split('\n') ?? []);
  const rivals: Rival[] = [];
  for (const candidate of await otherCopies(inspection, choice.kept)) {
    const rival = await asRival(inspection, candidate, choice);
    if (rival !== null) rivals.push({ ...rival, isGivenUp: givenUp.includes(stateOf(rival)) });
  }
  return rivals;
}

/** The rivals about which no operator has decided. */
export async function undecidedRivals(inspection: Inspection, choice: Choice): Promise<Rival[]> {
  return (await rivalsOf(inspection, choice)).filter(({ isGivenUp }) => !isGivenUp);
}

/**
 * Checks the rivals for a step that keeps the target.
 * @param offer an alternative to show to the operator
 * @throws `migration.needs-choice` unless the operator has given up each rival as it is now
 */
export async function requireGivenUp(
  inspection: Inspection,
  rivals: readonly Rival[],
  offer: readonly string[] = [],
): Promise<void> {
  const { context, migration } = inspection;
  for (const side of sides) {
    const own = rivals.filter((rival) => rival.side === side);
    const asked = { loss: `${side}-lost`, states: own.map(stateOf).join('; ') } as const;
    if (own.length === 0 || (await wasAnswered(inspection, asked))) continue;
    await noteOffer(inspection, asked);
    const kept = readingText('target', await readOutline(context, copyOn(migration, 'target')));
    throw needsChoice({
      replica: migration.input.replica,
      found: [...own.slice(0, 2).map(({ found }) => found), kept, ...offer],
      choices: [asked.loss],
      mayRollBack: side === 'source' && migration.rollback === null,
    });
  }
}

/**
 * Returns the facts that record which rivals were given up, so that later steps do not ask again.
 * They do ask again if a rival receives another write.
 */
export function givingUp(rivals: readonly Rival[]): Pick<StepFacts['repoint'], 'givenUp'> {
  return rivals.length === 0 ? {} : { givenUp: rivals.map(stateOf).join('\n') };
}

function stateOf({ side, outline }: Pick<Rival, 'side' | 'outline'>): string {
  return `${side}: ${outline === null ? 'unreadable' : outlineText(outline)}`;
}

async function asRival(
  inspection: Inspection,
  candidate: OtherCopy,
  choice: Choice,
): Promise<Omit<Rival, 'isGivenUp'> | null> {
  const { context, files, families } = inspection;
  const { side, tag, isOwn, uris, wasOpen } = candidate;
  const name = isOwn ? `The ${side}` : `The copy at ${instanceText(uris)}`;
  const lacks = `writes that the ${choice.kept} lacks`;
  const isCompared = isOwn && choice.comparesEntries === true;
  const read = await peek(context, uris, async (given) => {
    const outline = await outlineOf(given);
    const isKnown = isAncestor(inspection.migration, outline, choice.kept);
    if (isKnown && !wasOpen && !isCompared) return null;
    const kept = await locate(context, copyOn(inspection.migration, choice.kept));
    const unshared = await comparedWith(context, given, kept);
    const isExplained = unshared === 'unknown' || (unshared === 'replaceable' && !isCompared);
    const isBehind = !wasOpen && isBehindCopied(inspection.migration, outline);
    if (unshared === 'none' || ((isKnown || isBehind) && isExplained)) return null;
    const holds = unshared === 'certain' ? 'holds' : 'may hold';
    return { outline, found: `${name} ${holds} ${lacks}: ${outlineText(outline)}` };
  }).catch(async (error: unknown) => {
    const { damage } = asDamage(error);
    const content = () => families.familyOf(uris).occupied(uris, { files });
    if (isCompared) return { outline: null, found: `${name} could not be compared: ${damage}` };
    if (!wasOpen) return null;
    if (((await unlessFailing(content)) ?? (await locationDoubt(inspection, side))) === null)
      return null;
    return { outline: null, found: `${name} had no fence, and may hold ${lacks}: ${damage}` };
  });
  return read && { side, tag, isOwn, ...read };
}

function comparedWith(
  context: AgentContext,
  given: Instance,
  kept: InstanceUris,
): Promise<UnsharedWrites> {
  return peek(context, kept, (it) => unsharedWrites({ given, kept: it })).catch(() => 'unknown');
}

/** Whether the target can be read, and has writes that the copy at the source's paths lacks. */
export async function hasTargetDiverged({ context, migration }: Inspection): Promise<boolean> {
  const compare = async (given: Instance) =>
    !isAncestor(migration, await outlineOf(given), 'source') &&
    (await comparedWith(context, given, copyOn(migration, 'source').uris)) !== 'none';
  return peek(context, await locate(context, copyOn(migration, 'target')), compare).catch(
    () => false,
  );
}

/** Whether the outline could be the copied state with some data missing, such as a lost file. */
function isBehindCopied(migration: Migration, outline: StateOutline): boolean {
  const copied = copiedOutline(migration);
  return copied !== null && regression(copied, outline) === null;
}

/** Whether the migration has recorded this state as an earlier state of the kept copy. */
export function isAncestor(migration: Migration, outline: StateOutline, kept: Side): boolean {
  const copied = copiedOutline(migration);
  if (copied === null)
    return copiedRanges(migration).some(({ lastIndex }) => lastIndex === outline.lastIndex);
  const ofKept = recordedOutline(migration, migration.direction === 'back' ? 'target' : kept);
  const parts = ['lastIndex', 'lastTerm', 'term', 'vote'] as const;
  return [copied, ofKept].some((known) => parts.every((part) => known?.[part] === outline[part]));
}
