/**
 * A workflow must replay the history that an earlier release wrote, and decide there as that
 * release did. Each folder's `rules.ts` therefore names the behaviour that was added since, and is
 * the only file that calls `patched`. From the end of such a history on, every rule holds.
 *
 * A rule without an argument writes a marker into the history when it is first asked, so its id and
 * the place of the call must stay. A rule that takes the state is pure: it reads a stored field,
 * which the workflow's loop sets before each decision.
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  carriesSignedOrders: (): boolean => patched('signed-orders'),
  reportsMissingConfiguration: (): boolean => patched('missing-configuration'),
};
