/** The holds of a migration from before 0.17.0, with the ids that its statuses printed. Pure. */
import { z } from 'zod';

import {
  authored,
  holdOf,
  idsOf,
  isPlaceholder,
  liftOf,
  unknownAuthor,
  type Decision,
  type Hold,
  type PlainHold,
} from '../../../../core/decisions/decision.ts';
import { merged } from '../../../../core/decisions/ledger.ts';
import { clusterWorkflowId, replicaWorkflowId } from '../../../../core/ids.ts';
import { holdSchema } from '../../../../schemas/decision.ts';
import { messagesOf, parsed, type EarlierRun } from '../earlier-run.ts';
import type { EarlierMigration } from './migration-argument.ts';
import { handedOverBy, unhandledHolds, type Received } from './received-requests.ts';

const control = z.object({ heldBy: z.array(holdSchema).optional() });

/** The last holds that were sent to the machine, changed by the requests since. */
export function holdsOfMigration(
  run: EarlierRun,
  { paused, holds = [], heldBy, input }: EarlierMigration,
  requests: readonly Received[],
): Decision[] {
  const subject = replicaWorkflowId(input.replica);
  const rollout = clusterWorkflowId(input.replica.cluster);
  const nameless = heldBy ?? ({ kind: 'paused', ...unknownAuthor } as const);
  const first = (paused ?? heldBy) ? (holds.length > 0 ? holds : [nameless]) : [];
  const calls = parsed(control, messagesOf(run, 'call', 'setControl'));
  const last = calls.findLast(({ given }) => given.heldBy !== undefined);
  const recordsOf = (plain: readonly PlainHold[]): Hold[] =>
    plain.map((one) => holdOf(one, subject));
  let standing = recordsOf(last?.given.heldBy ?? first);
  for (const { kind, name, given, atMs } of requests.filter(({ at }) => at >= (last?.at ?? 0))) {
    const by = kind === 'signal' ? rollout : given.by;
    const pause = { kind: 'paused', ...authored({ ...given, by }, given.atMs ?? atMs) } as const;
    if (name === 'pause') standing = [...standing, ...recordsOf([pause])];
    if (name === 'resume') standing = standing.filter((hold) => !isLiftedBy(given, hold));
  }
  const seen = recordsOf([...first, ...calls.flatMap(({ given }) => given.heldBy ?? [])]);
  const ended = idsOf(seen).filter((id) => !idsOf(standing).includes(id));
  const lift = liftOf(subject, ended, { by: handedOverBy, atMs: run.startedMs });
  return merged(standing, lift, unhandledHolds(run, subject));
}

/**
 * Whether a resume lifts the hold. Releases before 0.17.0 lifted every hold, unless the resume
 * restricted that.
 */
function isLiftedBy({ lift, liftsOnlyOwn }: Received['given'], hold: Hold): boolean {
  if (Array.isArray(lift)) return lift.includes(hold.id);
  return liftsOnlyOwn !== true || isPlaceholder(hold);
}
