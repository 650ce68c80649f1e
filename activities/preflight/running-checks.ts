/** Checks a state that its program may have locked, so that nothing is stopped in vain. */
import { hasCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { cutOf, requireContinuable, StateJudge } from '../../storage/state-judge.ts';
import type { AgentContext } from '../agent-context.ts';
import { unchecked, type Check, type Warning } from './findings.ts';

/** The program may cut its log or replace its snapshot while it is read. */
const attempts = 5;

/** Adds a finding only if the source's family can look at a locked instance. */
export async function checkLockedState(
  { files, families }: AgentContext,
  { source, target }: MigrationInput,
  check: Check,
): Promise<void> {
  const family = families.familyOf(source);
  if (family.peek === undefined) return;
  const limit = `a state that a node can start on and that ${families.familyOf(target).name} can store`;
  await check('state consistent', limit, async () => {
    const peeked = await readRunning(async () => family.peek?.(source, { files }));
    if (peeked === undefined || peeked instanceof Error)
      return notRead('whether the state is consistent', peeked);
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
  const from = families.familyOf(source);
  // The other checks report a source that is missing or damaged.
  const peeked = await readRunning(async () => from.peek?.(source, { files })).catch(
    () => undefined,
  );
  if (peeked === undefined) return;
  const report = (measure: () => Promise<Warning>) =>
    check(
      'log reaches snapshot',
      'an entry after the snapshot that the node has received',
      measure,
    );
  const question = 'whether the log reaches the snapshot';
  if (peeked instanceof Error) {
    await report(async () => notRead(question, peeked));
    return;
  }
  const external = from.externalSnapshot?.(source);
  const isUnknown =
    peeked.externalIndex === undefined && cutOf(peeked.state).hasExternalSnapshots === true;
  if (isUnknown && external !== undefined && (await files.stat(external)) !== null) {
    await report(async () =>
      unchecked(
        `${question}: ${external} has no readable index`,
        'make sure that the server has applied a write since its last snapshot',
      ),
    );
  }
  try {
    requireContinuable({ ...peeked, uris: source, state: () => peeked.state }, family);
  } catch (error) {
    await report(() => Promise.reject(error));
  }
}

/**
 * Reads files that a program is changing. Returns the last error if no attempt succeeds.
 * @throws a refusal of the family, and damage that every attempt has found alike
 */
export async function readRunning<Result>(read: () => Promise<Result>): Promise<Result | Error> {
  const messages = new Set<string>();
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await read();
    } catch (error) {
      const isDamage = hasCode(error, 'data.corrupt');
      if (!isDamage && error instanceof QuorumshiftError) throw error;
      messages.add(messageOf(error));
      if (attempt < attempts) continue;
      if (isDamage && messages.size === 1) throw error;
      return new Error(messageOf(error), { cause: error });
    }
  }
}

function notRead(question: string, error: unknown): Warning {
  return unchecked(
    `${question}: ${messageOf(error)}`,
    'plan again; otherwise the copy checks it, with the node stopped',
  );
}
