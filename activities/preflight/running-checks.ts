/** Checks a state that its program may have locked, so that nothing is stopped in vain. */
import { hasCode, QuorumshiftError } from '../../core/errors.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { PeekedState } from '../../storage/contracts.ts';
import { cutOf, StateJudge } from '../../storage/state-judge.ts';
import type { AgentContext } from '../agent-context.ts';
import type { Check } from './findings.ts';

/** The program may reuse a page or remove a segment while it is read. */
const attempts = 3;

/** Adds a finding only if the source's family can look at a locked instance. */
export async function checkLockedState(
  { files, families }: AgentContext,
  { source, target }: MigrationInput,
  check: Check,
): Promise<void> {
  const family = families.familyOf(source);
  if (family.peek === undefined) return;
  const peek = async (left: number): Promise<PeekedState | undefined> =>
    family.peek?.(source, { files }).catch((error: unknown) => {
      if (error instanceof QuorumshiftError && !hasCode(error, 'data.corrupt')) throw error;
      return left > 1 ? peek(left - 1) : undefined;
    });
  const limit = `a state that a node can start on and that ${families.familyOf(target).name} can store`;
  await check('state consistent', limit, async () => {
    const peeked = await peek(attempts);
    if (peeked === undefined) return 'it changes too fast to be read now, so the copy checks it';
    const { state, hazards, warnings } = peeked;
    const { problems } = new StateJudge(cutOf(state), hazards);
    if (problems.length > 0) throw new Error(problems.join('; '));
    families.limitsOf(target).form?.meta(state.meta);
    return [`entries ${state.firstIndex}..${state.lastIndex}`, ...warnings]
      .join('; ')
      .slice(0, 500);
  });
}

/**
 * Adds a finding only for a log that ends below the snapshot which its program keeps elsewhere.
 * That snapshot is no part of the state, so a copy cannot empty the log as it does for any other.
 */
export async function checkLogEnd(
  { files, families }: AgentContext,
  { source, target }: MigrationInput,
  check: Check,
): Promise<void> {
  if (families.limitsOf(target).isGapless !== true) return;
  // The other checks report a source that cannot be read.
  const peeked = await families
    .familyOf(source)
    .peek?.(source, { files })
    .catch(() => undefined);
  if (peeked?.externalIndex === undefined) return;
  const { externalIndex, state } = peeked;
  if (state.lastIndex < state.firstIndex || state.lastIndex >= externalIndex) return;
  await check(
    'log reaches snapshot',
    'an entry after the snapshot that the node has received',
    () => {
      const ends = `the log ends at ${state.lastIndex} and the snapshot at ${externalIndex}`;
      throw new Error(`${ends}, so the target would refuse the next entry`);
    },
  );
}
