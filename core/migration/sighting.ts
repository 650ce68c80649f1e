/** How much the agent has seen of a node that should run on a copy (SITE-18). Pure. */
import { decisionIn, factsOf, type Sighting } from './step-facts.ts';
import { uncheckedPrefix } from './warnings.ts';

/** The id of the finding that says what the agent has not seen. */
export const sightingCheck = 'node seen';

const unseen: Readonly<Record<Sighting, string | null>> = {
  nothing: 'whether the node runs: no probe, adapter or open file shows it',
  node: 'whether the node runs on the intended copy: the agent sees no process that has it open',
  copy: 'whether the node has kept its identity: no adapter has reported it before and after the stop',
  member: null,
};

/**
 * Describes what the agent has not seen. Null if the agent has seen everything, or is of a release
 * that does not check.
 */
export function unseenText(seen: Sighting | undefined): string | null {
  const text = seen === undefined ? null : unseen[seen];
  return text === null ? null : `${uncheckedPrefix}${text}`;
}

/**
 * Returns what the last probe has seen. Undefined unless a probe has examined the node since the
 * node was last stopped.
 */
export function lastSighting(
  results: readonly Parameters<typeof factsOf>[0][],
): Sighting | undefined {
  const last = results.findLast((one) => decisionIn(one) === null && one.did !== 'finalize');
  return last && factsOf(last, 'probe', 'probe-back')?.seen;
}

/** The parts of a soak's reason and remedy. They claim no more than the agent has seen. */
export function soakWords(seen: Sighting | undefined): {
  readonly subject: string;
  readonly unseen: string;
  readonly first: string;
} {
  const subject = 'the target soaks';
  if (seen === 'nothing') {
    const first = 'start the node if it is down, and then ';
    return { subject, unseen: '; nothing shows that the node runs', first };
  }
  if (seen === 'node')
    return { subject, unseen: '; the agent cannot see which storage the node uses', first: '' };
  return { subject: 'the replica runs on the target', unseen: '', first: '' };
}
