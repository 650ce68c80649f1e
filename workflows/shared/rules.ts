/**
 * A workflow must replay the history that an earlier release wrote, and decide there as that
 * release did. Each folder's `rules.ts` therefore names the behaviour that was added since, and is
 * the only file that calls `patched`. From the end of such a history on, every rule holds.
 *
 * A rule without an argument writes a marker into the history when it is first asked, so its id and
 * the place of the call must stay. A rule that takes the state is pure: it reads `ruleSets`,
 * which the workflow's loop sets before each decision. Each set is named by its release, with a
 * letter if that has several ids. Only a fleet reads the sets that a previous run has handed over.
 *
 * Each rule's comment gives its release, and what happens without it. Two releases report 0.6.0,
 * and the later one is named with its commit.
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  /** Before 0.5.0, signed orders were ignored. */
  carriesSignedOrders: (): boolean => patched('signed-orders'),
  /** Before 0.5.0, a missing pinned configuration appeared as any store failure. */
  reportsMissingConfiguration: (): boolean => patched('missing-configuration'),
  /** Before 0.11.0, a call that no agent had answered was reported in Temporal's words. */
  namesSilentAgent: (): boolean => patched('silent-agent'),
  /** Before 0.12.0, a workflow forgot its decisions, and adopted whatever had its id. */
  remembersRuns: (): boolean => patched('remembered-runs'),
  /** Before 0.13.0, every resume lifted every hold. */
  liftsSelectively: (): boolean => patched('nodes-come-back'),
  /** Before 0.14.0, only a running workflow with a worker took a pause or a stop. */
  takesKeptHolds: (): boolean => patched('kept-holds'),
};
