/** Checks a state that its program may have locked, so that nothing is stopped in vain. */
import { hasCode, QuorumshiftError } from '../../core/errors.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { PeekedState } from '../../storage/contracts.ts';
import { cutOf, requireContinuable, StateJudge } from '../../storage/state-judge.ts';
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

/** Adds a finding only if the target could not continue the log. The copy checks that again. */
export async function checkLogEnd(
  { files, families }: AgentContext,
  { source, target }: MigrationInput,
  check: Check,
): Promise<void> {
  const family = families.familyOf(target);
  if (family.limits.isGapless !== true) return;
  // The other checks report a source that cannot be read.
  const peeked = await families
    .familyOf(source)
    .peek?.(source, { files })
    .catch(() => undefined);
  if (peeked === undefined) return;
  try {
    requireContinuable({ ...peeked, uris: source, state: () => peeked.state }, family);
  } catch (error) {
    const limit = 'an entry after the snapshot that the node has received';
    await check('log reaches snapshot', limit, () => Promise.reject(error));
  }
}
