/**
 * Decides which copy a stopped replica returns to (CUT-6, CUT-11, CUT-12, CUT-26). It reads the
 * fenced copies, and carries out the verdict of `core/migration/rollback-verdict.ts`. Every other
 * step of a rollback that finds a copy damaged or gone leads back here.
 */
import { lossNames, otherSide, sides, type Side } from '../../core/migration/losses.ts';
import { keptBy } from '../../core/migration/rollback-verdict.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../storage/binding/migration/loss-choice-error.ts';
import { hasAccepted, wasAdmitted } from '../../storage/binding/migration/migration-history.ts';
import { isAhead, outlineToJson } from '../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { parkedUnder, turnedBack, withSourceUnder } from '../step-runner/copy-changes.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { mayHaveRun } from './checks/copy-back-checks.ts';
import { examineBoth, type Examined } from './checks/examine-copies.ts';
import { givingUp } from './checks/rivals.ts';
import {
  described,
  rivalsOfBoth,
  successorOf,
  verdictWithRivals,
} from './checks/rollback-rivals.ts';
import { hasSourceWrites, sourceWasWritten } from './checks/source-writes.ts';
import { hasAdmission } from './checks/target-admission.ts';
import { pointFences } from './fence.ts';
import { areBothFenced, hasFailedOnTarget } from './rollback-fence.ts';
import { isOnTarget, primaryCopy } from '../../storage/binding/migration/path-occupant.ts';

const notFenced: StepEnding = {
  outcome: 'stale',
  info: { reason: 'a path of the source or target is not fenced' },
};

/** @throws `migration.needs-choice`, `migration.no-copy` */
export const rollbackDigest: StepBody = async (step) => {
  const { record, migration } = step.guard;
  if (!(await areBothFenced(step))) return notFenced;
  const { source, target } = await examineBoth(step);
  const rivals = await rivalsOfBoth(step, { source, target });
  const successor = successorOf(step, source, rivals.target);
  if (successor !== null) return takeAsSource(step, successor);
  const unshared = sides.filter((side) => rivals[otherSide(side)].some(({ isOwn }) => isOwn));
  const accepted = lossNames.filter((loss) => hasAccepted(migration, loss));
  const admitted = hasOvertaken(target, source) ? 'target' : await ranOn(step);
  const last = admitted ?? ((await hasSourceWrites(step)) ? 'source' : null);
  const findings = { source, target, accepted, unshared, ranOn: last };
  const verdict = verdictWithRivals(findings, rivals);
  if (verdict.do === 'ask') {
    const why = admitted === null ? sourceWasWritten : mayHaveRun;
    const found = [
      ...described(target, 'target', rivals.source),
      ...described(source, 'source', rivals.target),
      ...(last === 'source' ? [why] : []),
    ];
    throw needsChoice({ replica: record.replica, found, choices: verdict.choices });
  }
  const givenUp = givingUp(rivals[keptBy(verdict)]);
  if (verdict.do === 'copy-back') {
    if (hasFailedOnTarget(migration)) return notFenced;
    const ending = await beginCopyBack(step, { source, target });
    return { ...ending, info: { ...ending.info, ...givenUp } };
  }
  return {
    outcome: 'done',
    info: {
      digest: target.digest,
      equal: source.fit === 'proven' && target.fit === 'proven',
      ...(source.outline && { sourceState: outlineToJson(source.outline) }),
      ...givenUp,
    } satisfies StepFacts['rollback-digest'],
  };
};

/** Makes found directories the source. The rollback then fences and reads both copies again. */
function takeAsSource({ guard }: Step, tag: string): StepEnding {
  const { uris } = copiesOf(guard.migration).original;
  return {
    outcome: 'stale',
    info: { reason: `the node has written to ${uris.log} since it was copied` },
    change: (record, migration) => {
      const next = withSourceUnder(migration, tag);
      const primary = copiesOf(next)[primaryCopy(record, migration).name].ref;
      return { ...record, primary, migration: next };
    },
  };
}

/**
 * Whether the target was written beyond the source. A restored disk can put it back at its paths,
 * whatever the record says.
 */
function hasOvertaken(target: Examined, source: Examined): boolean {
  if (target.outline === null || source.outline === null) return false;
  const isWritten = target.fit === 'ahead' || target.isUnadmitted === true;
  return source.fit === 'proven' && isWritten && isAhead(target.outline, source.outline);
}

async function ranOn(step: Step): Promise<Side | null> {
  const { record, migration } = step.guard;
  if (isOnTarget(record, migration)) {
    return wasAdmitted(migration) || (await hasAdmission(step)) ? 'target' : null;
  }
  const { results } = migration;
  if (results.findLast(({ outcome }) => outcome === 'lost')?.did === 'repoint-back')
    return 'target';
  return results.some(({ did }) => did === 'unfence') ? 'source' : null;
}

/** Turns the rollback into a copy back. The old source stays parked, whatever is left of it. */
async function beginCopyBack(
  step: Step,
  { source, target }: Readonly<Record<Side, Examined>>,
): Promise<StepEnding> {
  const { record, migration } = step.guard;
  const tag = `${migration.id}-reversal-${record.token.lease}_${record.token.step}`;
  const copies = copiesOf(migration);
  const { uris } = copies.original;
  await pointFences(step, uris, tag);
  const isSound = source.fit === 'proven';
  const why = isSound
    ? 'the source from before the cutover, without the writes since then'
    : 'the source from before the migration: it is damaged, gone, or differs from the proof';
  const from = parkedUnder(copies.new);
  return {
    outcome: 'different',
    info: {
      digest: target.digest,
      equal: false,
      reversalInto: uris.log,
      sourceTag: copies.original.tag,
      ...(target.outline && { targetState: outlineToJson(target.outline) }),
      ...(!isSound && { reason: source.found.join('. ').slice(0, 500) }),
    } satisfies StepFacts['rollback-digest'],
    change: (current, state) => ({
      ...current,
      generation: current.generation + 1,
      primary: from.ref,
      migration: {
        ...turnedBack(state, { from, to: parkedUnder({ uris, tag }) }),
        leftAside: [...state.leftAside, { kind: 'instance', uris, tag: copies.original.tag, why }],
      },
    }),
  };
}
